use super::*;

fn row(stored: &str, owner: &str) -> Row {
    let object =
        |(namespace, name): (&str, &str)| Owner { namespace: namespace.into(), object: Some(name.into()) };
    (stored.into(), owner.split_once('/').map(object))
}

fn declared(kind: Kind, object: &str, name: &str) -> Declared {
    let (namespace, object) = object.split_once('/').unwrap();
    Declared {
        kind,
        source: "mail".into(),
        namespace: namespace.into(),
        object: object.into(),
        name: name.into(),
        broker: String::new(),
    }
}

fn namespace(name: &str, declared: Vec<Declared>, role: Role) -> Namespace {
    Namespace::new(name.into(), BrokerId::parse("main", "platform"), Objects::new(declared), role)
}

#[test]
fn only_a_qualified_name_or_the_platform_reaches_another_team() {
    let rows = [
        row("jobs", "staging/jobs"),
        row("mail", "staging/mail"),
        row("prod__mail", "prod/mail"),
        row("p-1", "prod/pay"),
        row("kept", ""),
        row("logs", "staging/logs"),
        row("bills", "staging/bills"),
        row("b-1", "prod/bills"),
    ];
    let prod = |role| namespace("prod", vec![declared(Kind::Queue, "prod/jobs", "jobs")], role);
    let bare = |role| namespace("bare", Vec::new(), role);
    for (name, expected) in [
        ("jobs", ["", "", "", "jobs"]),
        ("staging__jobs", ["jobs"; 4]),
        ("prod__jobs", [""; 4]),
        ("mail", ["prod__mail", "prod__mail", "", "mail"]),
        ("prod__mail", ["prod__mail"; 4]),
        ("pay", ["p-1", "p-1", "", ""]),
        ("logs", ["", "logs", "", "logs"]),
        ("bills", ["b-1", "", "", "bills"]),
        ("kept", ["", "kept", "", "kept"]),
    ] {
        let namespaces = [prod(Role::OnCall), prod(Role::Platform), bare(Role::OnCall), bare(Role::Platform)];
        assert_eq!(
            namespaces.map(|it| it.choose(Kind::Queue, name, &rows).unwrap_or_default()),
            expected,
            "{name}"
        );
    }
}

#[test]
fn a_subscription_leads_to_its_topic_unless_that_is_ambiguous() {
    let rows = [row("a__news", "a/news"), row("b__news", "b/news")];
    let choose = |objects| namespace("prod", objects, Role::OnCall).choose(Kind::Topic, "news", &rows).ok();
    let of = |topic: &str| declared(Kind::Subscription, &topic.replace("__", "/"), topic);
    assert_eq!(choose(vec![of("b__news")]).unwrap(), "b__news");
    assert_eq!(choose(vec![of("a__news"), of("b__news")]), None);
    assert_eq!(choose(vec![of("b__news"), declared(Kind::Topic, "prod/news", "news")]), None);
}

#[test]
fn a_pending_subscription_leads_to_no_topic_of_a_third_team() {
    let prod = namespace("prod", vec![declared(Kind::Subscription, "b/news", "news")], Role::OnCall);
    assert!(prod.choose(Kind::Topic, "news", &[row("news", "a/news")]).is_err());
}

#[test]
fn a_subscription_is_that_of_its_subscriber_whatever_its_name() {
    for (owner, tenant, name, expected) in [
        ("staging/new", None, "staging.old", [true, true]),
        ("staging/mail", None, "staging.mail_2", [true, true]),
        ("staging/mail", None, "mail", [false, false]),
        ("staging/logs", None, "logs", [false, true]),
        ("", Some("prod"), "sns-1", [true, true]),
        ("", Some("staging"), "sns-1", [false, true]),
        ("", None, "sns-1", [false, true]),
    ] {
        let mut status = SubscriptionStatus::default();
        let object = |(namespace, name): (&str, &str)| DeclaredBy {
            realm: Realm::Cluster,
            namespace: namespace.into(),
            name: name.into(),
        };
        (status.declared_by, status.tenant) = (owner.split_once('/').map(object), tenant.map(Into::into));
        let prod = |role| namespace("prod", vec![declared(Kind::Subscription, "a/news", "news")], role);
        assert_eq!(
            [Role::OnCall, Role::Platform].map(|role| prod(role).may_mean(&status, name)),
            expected,
            "{name}"
        );
    }
}

#[test]
fn a_team_names_what_its_program_has_created_as_what_it_declares() {
    let creator = |team: &str| CreatedBy { namespace: team.into(), service_account: None };
    let created = |team: &str| (format!("{team}__jobs"), Owner::of(None, Some(&creator(team))));
    let (rows, prod) = (["prod", "staging"].map(created), namespace("prod", Vec::new(), Role::OnCall));
    assert_eq!(prod.choose(Kind::Queue, "jobs", &rows).unwrap(), "prod__jobs");
    assert_eq!(rows.map(|(_, owner)| prod.lists(owner.as_ref())), [true, false]);
}
