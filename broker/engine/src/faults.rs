//! Bugs put in on purpose, so that tests can prove that the simulator finds them. Without the feature `test-faults` every
//! question here is a constant `false`.

/// Makes the type and its lists together, so that no bug is left out of the search.
macro_rules! faults {
    (searched { $($(#[$doc:meta])* $name:ident,)* } aimed { $($(#[$aimed_doc:meta])* $aimed:ident,)* }) => {
        /// A bug that a test can switch on for its thread.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Fault {
            $($(#[$doc])* $name,)*
            $($(#[$aimed_doc])* $aimed,)*
        }

        impl Fault {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$name,)* $(Self::$aimed,)*];
            /// Those that the simulator must find among its usual seeds. Each of the others has a test that aims at it.
            pub const SEARCHED: &[Self] = &[$(Self::$name,)*];
        }
    };
}

faults! {
    searched {
        /// Clients are answered before the entry is on disk.
        AnswerBeforeSync,
        /// An entry is applied a second time after a restart.
        ApplyTwice,
        /// A handle works although its lease has ended or a later receive replaced it.
        StaleLease,
        /// A replica that lost synced data votes on.
        VoteAfterLostDisk,
        /// What others remember of how far a volume had come is ignored.
        TailIgnored,
        /// Overwriting a log index leaves the rows of the old tail behind.
        KeptRowsAfterTruncation,
        /// Bodies are read from entries that are not committed.
        ReadUncommittedBody,
        /// Messages move to the dead-letter queue one receive too late.
        DeadLetterLate,
        /// A message group hands out messages while others of it are in flight.
        GroupUnlocked,
        /// A message group has more messages in flight than it may.
        GroupUnlimited,
        /// Messages come out in their order, whatever their priority.
        PriorityIgnored,
        /// Deduplication ids are forgotten after half their window.
        ShortDeduplication,
        /// A deduplication id of a message group holds for the whole queue.
        ScopeAlwaysQueue,
        /// A deduplication id of a queue holds only for one message group.
        ScopeAlwaysGroup,
        /// A message is tried again without its back-off.
        BackoffIgnored,
        /// A checkpoint leaves out the records of messages in flight.
        CheckpointWithoutRecords,
        /// Bodies are deleted when their message is handed out.
        BodyDeletedEarly,
        /// A vote is sent before it is on disk.
        VoteBeforeSync,
        /// A sole voter speaks as leader before its term is on disk.
        LeadBeforeSync,
        /// A snapshot leaves out the last page of bodies.
        ShortSnapshot,
        /// Bodies of finished messages stay on disk.
        KeptBodies,
        /// A receive that waits is forgotten when another one waits already.
        ForgottenWaiter,
        /// Leases end half a second early.
        LeaseEndsEarly,
        /// A message that moves to the dead-letter queue gets lost on the way.
        LostDeadLetter,
        /// A dead letter names the queue that it is in as its source.
        SourceForgotten,
        /// A message that moved to the dead-letter queue comes back by a rewind, too.
        RewindMoved,
        /// Deleted messages are out of reach after a restart.
        RewindForgets,
        /// A rewind happens again with every later change of the queue.
        RewindAgain,
        /// A purge leaves the messages where they are.
        PurgeLeaves,
        /// A message in flight that an operator removes comes back when its lease ends.
        RemovedComesBack,
        /// A message that an operator returns stays hidden until its time.
        ReturnedHides,
        /// A dead letter that is sent back gets lost on the way.
        RedriveLoses,
        /// Only the latest redrive of a queue is remembered.
        RedrivesForgotten,
        /// A message is hidden as long as its receive said, whatever its receiver says later.
        VisibilityKept,
        /// A message follows another although the handle of that one is stale.
        FollowsStale,
        /// A call that finishes a message and sends the next one is not known again.
        FollowerForgotten,
        /// A receive that is repeated gets other messages.
        AttemptForgotten,
        /// A closed queue takes messages.
        ClosedTakes,
        /// A closed queue is found empty on shards that do not know yet that it is closed.
        ClosingUnfenced,
        /// A queue that is to be retained goes with its messages.
        RetainDeletes,
        /// A receive is answered empty by what one node knows.
        EmptyUnconfirmed,
        /// A receive is answered empty by the shards that one node knows.
        NewShardsUnasked,
        /// A new shard begins with the founders of the cluster.
        NewShardsOfFounders,
        /// A leader does what was asked of it in an earlier term.
        CallOfOtherTerm,
        /// The log does not say which calls of other nodes an entry holds.
        CallUnnamed,
        /// A call that got no answer goes to the next leader before the log says that it never happened.
        CallRepeatedEarly,
        /// A node that lost its data comes back under its old number.
        NumberUsedAgain,
        /// While voters change, a checkpoint leaves out those of before.
        OutgoingVotersForgotten,
        /// A replica keeps its old members when it takes a snapshot.
        SnapshotWithOldMembers,
        /// A newcomer gets its vote before it has any data.
        PromotedEarly,
        /// A change of voters is begun and never ended.
        JointForEver,
        /// How far the log is committed is not written with the entries.
        CommitWrittenLate,
        /// A newcomer founds a cluster of its own.
        FoundedTwice,
        /// A round of reads is over when one shard is through with it.
        ShardUnasked,
        /// A leader says how far the log is committed without asking whether it still leads.
        LeadUnconfirmed,
        /// A round of reads is not put to the next leader.
        RoundAskedOnce,
        /// Messages that were set aside for a receive are never given to others that wait.
        ClaimKept,
        /// A queue is looked up in what one node knows.
        NameUnconfirmed,
        /// A purge or a deletion is answered before the shards did it.
        PurgeAnsweredEarly,
        /// A shard takes calls when it has only a part of the changes of the catalogue.
        CatalogueInParts,
        /// A node whose disk hangs goes on leading.
        HungLeaderStays,
        /// A member gets a vote in a shard whose bodies it lacks.
        WitnessVotes,
        /// Entries go without bodies to a witness whose role is about to end.
        StrippedTooLong,
        /// A member that fetches the bodies of a shard stops after the first page.
        FilledEarly,
        /// A member that fetches the bodies of a shard stores those of messages that it has seen finished.
        FinishedBodiesFetched,
        /// The log keeps nothing for a member that is away.
        LogCutShort,
        /// A replica stops when one other has another state, and not a majority.
        OneWordStops,
        /// A new engine version comes into force as soon as one member knows it.
        EngineRaisedEarly,
        /// A checkpoint leaves out which engine version rules.
        EngineForgotten,
    }
    aimed {
        /// The ticks before a purge are new again.
        PurgeForgetsWatermark,
        /// A tick that its queue refuses counts as stored.
        RefusalMovesWatermark,
        /// A message expires without being counted.
        ExpiryUncounted,
        /// A purge starts the ledger of its queue from nothing.
        PurgeForgetsCounts,
        /// A move to another queue is counted as a removal.
        MoveCounted,
        /// A dead letter has only the retention of its new queue.
        FloorForgotten,
        /// Messages keep their age although a restore was asked to start their retention anew.
        RestoreKeepsAge,
        /// A shard frees an epoch before it has heard that the trash keeps it.
        TrashFiledLate,
        /// A message returns from the trash as a new one, without its age and its past as a dead letter.
        UndoDropsOrigin,
        /// Purged messages return although nobody has asked for it.
        TrashDelivers,
        /// A shard keeps an epoch that has left the trash.
        TrashStays,
        /// A receipt handle no longer finds its message after an undo.
        UndoForgetsLeases,
        /// A delete does not reach a message in the trash.
        TrashIgnoresDeletes,
        /// An election times out however long its syncs take.
        ElectionsIgnoreSyncs,
        /// A lease that reached nobody stays, and counts.
        UnseenLeaseKept,
        /// A lease is released although its response was written.
        SeenLeaseReleased,
        /// The last receive of a message counts without a confirmation.
        UnconfirmedCounts,
        /// The end of one sync counts for all that overlap it.
        SyncsConfused,
        /// The trace leaves out the ends of leases.
        TimeoutsUntraced,
        /// An erased message goes to the rewind history, as if a consumer had deleted it.
        ErasedStaysInHistory,
        /// A take finds its message by the place alone.
        TakeIgnoresAddress,
        /// A restart forgets the holes that are bits.
        HolesForgotten,
        /// The clean-up of a removed queue frees the bodies of its holes a second time.
        HolesFreedAgain,
        /// A message leaves a trash lane after a second, and is not counted.
        TrashEndsEarly,
        /// The untouched messages of a FIFO group expire while one of the group is in flight.
        LeasedGroupAges,
        /// Message groups take plain turns, however many leases each has.
        LeasesIgnored,
        /// A delivery takes no token from the bucket of its shard.
        RateIgnored,
        /// A message counts as waiting from its send, although it was due only later.
        DelayCountsAsWaiting,
    }
}

#[cfg(feature = "test-faults")]
thread_local! {
    static ACTIVE: std::cell::Cell<Option<Fault>> = const { std::cell::Cell::new(None) };
    static IS_SCALED_DOWN: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// Switches one bug on for this thread, or all off.
#[cfg(feature = "test-faults")]
pub fn activate(fault: Option<Fault>) {
    ACTIVE.set(fault);
}

/// Whether the bug is switched on.
#[cfg(feature = "test-faults")]
pub fn is_active(fault: Fault) -> bool {
    ACTIVE.get() == Some(fault)
}

/// Whether the bug is switched on: never, in a build without the feature.
#[cfg(not(feature = "test-faults"))]
#[inline(always)]
pub const fn is_active(_: Fault) -> bool {
    false
}

/// Makes thresholds so low on this thread that a few messages reach them. All replicas of a shard must have the same setting.
#[cfg(feature = "test-faults")]
pub fn scale_down(is_scaled_down: bool) {
    IS_SCALED_DOWN.set(is_scaled_down);
}

/// A threshold: the `real` one, or the `small` one after [`scale_down`].
#[cfg(feature = "test-faults")]
pub(crate) fn scaled(real: usize, small: usize) -> usize {
    if IS_SCALED_DOWN.get() { small } else { real }
}

/// A threshold: always the `real` one, in a build without the feature.
#[cfg(not(feature = "test-faults"))]
pub(crate) const fn scaled(real: usize, _small: usize) -> usize {
    real
}
