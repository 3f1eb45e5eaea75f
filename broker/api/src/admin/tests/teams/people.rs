//! People with roles, on their own listener beside the two teams.

use cmq_access::people::SignIn;
use cmq_access::settings::read_people;
use cmq_admin::people::Role;

use super::*;
use crate::admin::frame::Route;
use crate::admin::serve_people;

const ISSUER: &str = "https://login.test";
const ROLES: [Role; 4] = [Role::View, Role::Read, Role::Operate, Role::Admin];

/// Each route, by the lowest role that may call it. No role may call those of the last row.
const ROWS: [(Option<Role>, &str); 5] = [
    (
        Some(Role::View),
        "listQueues getQueue getTotals listQuotas getHistory listBlockedGroups getRedrive listTrash listSchedules getSchedules \
         listQueueUsers listTopicUsers \
         listConsumers getQueueTrace getTopicTrace listTopics getTopic testFilters listAllSubscriptions listSubscriptions \
         getSubscription getAccess canI getBroker listProblems getCluster getMembers getClock getOpenApi listPlaces",
    ),
    (
        Some(Role::Read),
        "listMessages getMessage listOutbox listParked getSample getTrace groupDeadLetters listPlaceMessages countMessages \
         countReplay",
    ),
    (
        Some(Role::Operate),
        "sendMessages publishMessage receiveMessages acknowledgeMessages changeVisibility deleteMessage returnMessage replaceMessage \
         purgeQueue purgeParked rewindQueue undo startRedrive stopRedrive redriveMessage redriveSelected redriveParked \
         redriveDeadLetters redriveCopies pauseSubscription resumeSubscription deleteMessages moveMessages makeMessagesReady \
         startReplay stopReplay",
    ),
    (
        Some(Role::Admin),
        "eraseTrashEntry emptyTrash createQueue changeQueue deleteQueue createTopic deleteTopic subscribe unsubscribe setQueueTrace \
         setTopicTrace applyManifests finishUpgrade advanceClock eraseMessages setArchive deleteArchive",
    ),
    (None, "backUp setMembers declareQueues declareTopics declareGrants handOver"),
];

fn lowest_role(route: &Route) -> Option<Role> {
    let row = ROWS.iter().find(|(_, ids)| ids.split(' ').any(|id| id == route.id));
    row.unwrap_or_else(|| panic!("add {} to ROWS", route.id)).0
}

/// The group `ROLE` has its role on the whole broker, and `shop-ROLE` in that namespace.
struct People {
    teams: Teams,
    address: SocketAddr,
    issuer: TestIssuer,
}

impl People {
    async fn start(is_read_only: bool) -> Self {
        let (teams, issuer) = (Teams::start(is_read_only).await, TestIssuer::es256("k"));
        let roles = ROLES.iter().flat_map(|role| {
            [
                json!({"group": role, "role": role}),
                json!({"group": format!("shop-{role}"), "role": role, "namespace": "shop"}),
            ]
        });
        let jwks = json!({"keys": [issuer.jwk()]}).to_string();
        let file = json!({"issuer": ISSUER, "clientId": "cmq", "jwks": jwks, "roles": Vec::from_iter(roles)});
        let path = teams.dir.path().join("people.yaml");
        fs::write(&path, file.to_string()).unwrap();
        let sign_in = SignIn::new(read_people(&path).unwrap().0);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (console, stop) = (teams.console.clone(), teams.broker.stop.subscribe());
        tokio::spawn(async move {
            serve_people(listener, sign_in, &Metrics::new(), console, watch::channel(Ok(())).1, stop).await;
        });
        Self { teams, address, issuer }
    }

    /// `groups` are separated by spaces.
    fn token(&self, groups: &str) -> String {
        let (now_s, groups) = (wall_clock::now().as_secs(), Vec::from_iter(groups.split(' ')));
        let claims = json!({"iss": ISSUER, "aud": "cmq", "iat": now_s, "exp": now_s + 3_600, "email": "a@example.com", "groups": groups});
        self.issuer.token(&claims.to_string())
    }

    /// The error code or else the status, and the response.
    async fn ask_with(&self, bearer: &str, namespace: &str, line: &str, body: &str) -> (String, Value) {
        let headers = format!(
            "{BY}host: cmq.example.com\r\nauthorization: Bearer {bearer}\r\nx-cmq-namespace: {namespace}\r\n"
        );
        let line = if line.contains(" /") { line.into() } else { line.replacen(' ', " /api/v1/", 1) };
        let (head, response) = exchange(self.address, &line, &headers, body).await;
        let response: Value = serde_json::from_str(&response).unwrap_or_default();
        (response["error"]["code"].as_str().unwrap_or(&head[9..12]).into(), response)
    }

    async fn ask(&self, groups: &str, line: &str) -> (String, Value) {
        self.ask_with(&self.token(groups), "", line, "").await
    }
}

/// A call of `route` about one queue, and about the topic and subscription of `team`.
fn line(route: &Route, team: &str, queue: &str, reference: &str) -> String {
    let query = match route.id {
        "getHistory" | "getTrace" => "?queue={queue}",
        "canI" => "?identity=a/b&right=send&queue={queue}",
        "listMessages" | "listOutbox" | "listParked" => "?body=full",
        _ => "",
    };
    format!("{} {}{query}", route.method, &route.path[1..])
        .replace("{ref}", reference)
        .replace("{entry}", "1")
        .replace("{place}", "queue-9999-0")
        .replace("{queue}", queue)
        .replace("{topic}", team)
        .replace("{name}", &format!("{team}.{team}"))
}

fn body(route: &Route) -> &'static str {
    match route.id {
        "rewindQueue" => r#"{"start": 1}"#,
        "countReplay" => r#"{"span": {"fromMs": 0}}"#,
        "startReplay" => r#"{"fromMs": 0}"#,
        "sendMessages" => r#"{"messages": [{"body": {"text": "a"}}]}"#,
        "testFilters" => r#"{"message": {"body": {"text": "a"}}}"#,
        "publishMessage" | "replaceMessage" => r#"{"body": {"text": "a"}}"#,
        "changeVisibility" => r#"{"receiptHandles": ["a"], "visibilitySeconds": 0}"#,
        "acknowledgeMessages" => r#"{"receiptHandles": ["a"]}"#,
        _ if route.method == "POST" && route.path.contains("{place}") => "{}",
        _ => "",
    }
}

#[tokio::test]
async fn only_an_admin_deletes_from_the_trash() {
    let people = People::start(false).await;
    let delete = async |group, place: &str| {
        let (outcome, step) =
            people.ask_with(&people.token(group), "", &format!("POST places/{place}/delete"), "{}").await;
        (outcome, step["done"].as_u64())
    };
    assert_eq!(delete("shop-operate", &people.teams.place("shop-dead").await).await.1, Some(1));
    let discarded = people.teams.place("shop-dead").await;
    assert_eq!(delete("shop-operate", &discarded).await.0, "role_needed");
    assert_eq!(delete("shop-admin", &discarded).await.1, Some(1));
    people.teams.end().await;
}

#[tokio::test]
async fn each_role_of_a_team_sees_its_usage_and_who_subscribes_to_its_topic() {
    let people = People::start(false).await;
    super::usage::subscribe_guest(&people.teams, "shop", "bank").await;
    for role in ROLES {
        let group = format!("shop-{role}");
        assert_eq!(each(&people.ask(&group, "GET quotas").await.1["namespaces"], "/namespace"), ["shop"]);
        let topic = people.ask(&group, "GET topics/shop").await.1;
        assert_eq!(each(&topic["otherSubscriptions"], "/namespace"), ["bank"]);
        assert!(!topic.to_string().contains("classified"), "{topic}");
    }
    for method_and_rest in ["POST {}/pause", "POST {}/parked/purge", "DELETE {}"] {
        let line = method_and_rest.replace("{}", "topics/shop/subscriptions/bank.hook");
        assert_ne!(people.ask("shop-admin", &line).await.0, "200", "{line}");
    }
    assert_eq!(people.teams.broker.get("topics/shop/subscriptions/bank.hook").await["paused"], false);
    assert_eq!(each(&people.ask("view", "GET quotas").await.1["namespaces"], "/namespace"), ["bank", "shop"]);
    people.teams.end().await;
}

#[tokio::test]
async fn every_route_against_every_role_and_namespace() {
    let people = People::start(false).await;
    let reference = people.teams.dead_letter("bank").await;
    let refusals =
        ["role_needed", "operator_only", "not_for_teams", "no_role", "token_refused", "access_denied"];
    for (route, role) in ROUTES.iter().flat_map(|route| ROLES.map(|role| (route, role))) {
        let ask = async |group: String, team: &str| {
            let line = line(route, team, &format!("{team}-dead"), &reference);
            people.ask_with(&people.token(&group), "", &line, body(route)).await
        };
        let refusal = |is_confined: bool| match lowest_role(route) {
            None => Some("operator_only"),
            Some(_) if is_confined && !FOR_TEAMS.split(' ').any(|id| id == route.id) => Some("not_for_teams"),
            Some(lowest) => (role < lowest).then_some("role_needed"),
        };
        for (group, is_confined) in [(role.to_string(), false), (format!("shop-{role}"), true)] {
            let (outcome, response) = ask(group.clone(), "shop").await;
            let context = format!("{} as {group}: {response}", route.id);
            assert_eq!(refusals.into_iter().find(|code| *code == outcome), refusal(is_confined), "{context}");
            assert!(!is_confined || !response.to_string().contains("\"bank"), "{context}");
            if let ("role_needed", Some(lowest)) = (outcome.as_str(), lowest_role(route)) {
                assert!(context.contains(&format!("needs the role {lowest},")), "{context}");
            }
        }
        let on_foreign = match line(route, "TOPIC", "QUEUE", "") {
            line if line.contains("QUEUE") => "queue_not_found",
            line if line.contains("TOPIC") => "topic_not_found",
            _ => continue,
        };
        let outcome = ask(format!("shop-{role}"), "bank").await.0;
        assert_eq!(outcome, refusal(true).unwrap_or(on_foreign), "{} as {role}", route.id);
    }
    assert_eq!(people.teams.dead_letter("bank").await, reference);
    for route in ROUTES.iter() {
        assert_eq!(people.ask("other", &line(route, "bank", "bank", &reference)).await.0, "no_role");
    }
    people.teams.end().await;
}

#[tokio::test]
async fn view_gets_no_content_and_whoever_does_is_audited() {
    let people = People::start(false).await;
    let broker = &people.teams.broker;
    let schedules = json!([{"name": "tick", "cron": "@daily", "body": "classified", "suspend": true}]);
    let queues =
        [("vault", json!({"trace": true, "schedules": schedules})), ("vault.fifo", json!({"fifo": {}}))];
    let queues = queues.map(|(name, spec)| json!({"namespace": "shop", "name": name, "spec": spec}));
    broker.call("POST declare", json!({"queues": queues})).await;
    let attributes = json!([{"name": "classified", "type": "String", "value": "classified"}]);
    for (queue, number) in [("vault", 0), ("vault.fifo", 1), ("vault.fifo", 2)] {
        let mut message = json!({"body": {"text": "classified"}, "attributes": attributes});
        if number > 0 {
            (message["group"], message["deduplicationId"]) =
                ("g".into(), format!("classified-{number}").into());
        }
        broker.call(&format!("POST queues/{queue}/messages"), json!({"messages": [message]})).await;
    }
    broker.receive("vault.fifo", 1).await;
    assert_eq!(broker.get("queues/vault.fifo/blocked-groups").await["blockedGroups"], 1);
    // The second is too large for the subscribed queue, and so is parked.
    for text in ["classified".into(), "classified".repeat(500)] {
        broker
            .call("POST topics/shop/messages", json!({"body": {"text": text}, "attributes": attributes}))
            .await;
    }
    let parked = async {
        while broker.get("topics/shop/subscriptions/shop.shop").await["parked"] != 2 {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(SOON, parked).await.expect("a parked copy");

    let mut with_content = std::collections::BTreeSet::new();
    for queue in ["vault", "vault.fifo"] {
        let reference = broker.messages(queue, "").await[0]["ref"].as_str().unwrap().to_owned();
        for route in ROUTES.iter() {
            let shows = async |group| {
                let line = line(route, "shop", queue, &reference);
                people
                    .ask_with(&people.token(group), "", &line, body(route))
                    .await
                    .1
                    .to_string()
                    .contains("classified")
            };
            assert!(!shows("view").await && !shows("shop-view").await, "{}", route.id);
            if shows("read").await {
                with_content.insert(route.id);
            }
        }
    }
    assert_eq!(
        Vec::from_iter(with_content.clone()),
        ["getMessage", "getSample", "getSchedules", "listMessages", "listParked"]
    );
    people.ask("other", "GET queues").await;

    let log = people.teams.end().await;
    assert!(log.iter().all(|line| line["identity"] == "person:a@example.com"), "{log:?}");
    let has = |expected: Value| {
        log.iter().any(|line| json!([line["action"], line["role"], line["result"]]) == expected)
    };
    for action in with_content.into_iter().chain(["listOutbox", "getTrace", "groupDeadLetters"]) {
        assert!(has(json!([action, "read", "OK"])), "{action}");
    }
    assert!(
        has(json!(["listMessages", "view", "role_needed"])) && has(json!(["listQueues", null, "no_role"]))
    );
}

#[tokio::test]
async fn a_call_acts_in_one_scope_with_the_role_that_the_person_has_there() {
    let people = People::start(false).await;
    let token = people.token("view shop-operate");
    let ask = async |namespace, line| people.ask_with(&token, namespace, line, "").await;
    let caller =
        |it: Value| json!([it["namespace"], it["person"]["role"], it["showsBodies"], it["allowsChanges"]]);
    assert_eq!(caller(ask("", "GET broker").await.1), json!([null, "view", false, false]));
    assert_eq!(caller(ask("shop", "GET broker").await.1), json!(["shop", "operate", true, true]));
    assert_eq!(caller(ask("bank", "GET broker").await.1), json!(["bank", "view", false, false]));
    assert!(ask("", "GET queues/shop-dead/messages").await.1.to_string().contains("--namespace shop"));
    assert_eq!(ask("shop", "GET queues/shop-dead/messages").await.0, "200");
    assert_eq!(ask("shop", "GET queues/bank-dead/messages").await.0, "queue_not_found");
    assert_eq!(ask("bank", "GET queues/bank-dead/messages").await.0, "role_needed");
    assert_eq!(people.ask_with(&people.token("shop-admin"), "bank", "GET queues", "").await.0, "no_role");

    let sent = people
        .ask_with(&token, "shop", "POST queues/shop/messages", r#"{"messages": [{"body": {"text": "a"}}]}"#)
        .await;
    assert_eq!(sent.0, "200");
    assert!(ask("shop", "GET trace?queue=shop").await.1.to_string().contains("person:a@example.com"));
    people.teams.end().await;
}

#[tokio::test]
async fn each_listener_takes_only_its_own_credentials() {
    let people = People::start(true).await;
    for bearer in [
        KEY,
        &people.teams.token("shop:cmq-console", "broker"),
        &people.teams.token("shop:cmq-console", "cmq"),
    ] {
        assert_eq!(people.ask_with(bearer, "", "GET queues", "").await.0, "token_refused");
    }
    assert!(exchange(people.address, "GET /api/v1/queues", "", "").await.1.contains("token_missing"));
    let admin = people.token("admin");
    assert_eq!(people.teams.ask(&admin, "GET queues", "").await.0, "token_refused");
    // The client port takes tokens only through this exchange.
    let (keys, _) = people.teams.access.keys().unwrap();
    assert!(keys.exchange().unwrap().verify(&admin, wall_clock::now().as_secs()).is_err());

    for (site, status) in [("same-origin", "200"), ("same-site", "403")] {
        let headers = format!(
            "authorization: Bearer {admin}\r\norigin: https://cmq.example.com\r\nsec-fetch-site: {site}\r\n"
        );
        assert_eq!(&exchange(people.address, "GET /api/v1/queues", &headers, "").await.0[9..12], status);
    }
    assert_eq!(people.ask("admin", "GET /metrics").await.0, "404");
    assert_eq!(people.teams.ask(KEY, "GET /sign-in.json", "").await.0, "404");
    assert_eq!(
        people.ask_with("", "", "GET /sign-in.json", "").await.1,
        json!({"issuer": ISSUER, "clientId": "cmq", "scopes": ["openid", "email", "profile"]})
    );
    assert_eq!(people.ask("admin", "POST queues/shop/purge").await.0, "changes_off");
    people.teams.end().await;
}

#[tokio::test]
async fn the_redrive_of_a_person_needs_no_self_service() {
    let people = People::start(false).await;
    let broker = &people.teams.broker;
    people.teams.set_policy("{}");
    broker.service.triage().set_credentials(Arc::new(people.teams.access.clone()));
    broker.send("shop-dead", &[&b"m"[..]; 2], None).await;
    people
        .ask_with(
            &people.token("shop-operate"),
            "",
            "POST queues/shop-dead/redrive?rate=1",
            r#"{"to": "shop"}"#,
        )
        .await;
    let state = async || broker.get("queues/shop-dead/redrive").await["state"].clone();
    let ended = async {
        while state().await == "running" {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(SOON, ended).await.unwrap();
    assert_eq!(state().await, "done");
    people.teams.end().await;
}
