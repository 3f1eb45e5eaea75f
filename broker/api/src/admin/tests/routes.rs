//! What holds for all routes together.

use hyper::Method;

use crate::admin::ROUTES;
use crate::admin::frame::{Need, PREFIX, find};

#[test]
fn no_route_hides_another() {
    for route in ROUTES.iter() {
        let found =
            find(&ROUTES, &route.method.parse().unwrap(), &format!("{PREFIX}{}", route.path)).unwrap();
        assert_eq!(found.route.id, route.id);
        assert_eq!(ROUTES.iter().filter(|other| other.id == route.id).count(), 1, "{}", route.id);
        // These only read, but their messages, selections and spans do not belong in a URL.
        assert_eq!(
            route.method == "GET" || ["testFilters", "countMessages", "countReplay"].contains(&route.id),
            route.needs == Need::Read,
            "{}",
            route.id
        );
        assert!(route.description.ends_with('.'), "{}", route.id);
    }
}

#[test]
fn a_route_that_selects_messages_walks() {
    for route in ROUTES.iter().filter(|route| !route.is_walk) {
        let selects = route.path.contains("{ref}")
            || route.path.contains("{place}")
            || route.parameters.iter().any(|it| it.name == "id");
        assert!(!selects, "{}", route.id);
    }
}

#[test]
fn paths_are_decoded_by_segment() {
    assert_eq!(find(&ROUTES, &Method::HEAD, "/api/v1/queues/a%20%2Fb").unwrap().parameter("queue"), "a /b");
    assert_eq!(find(&ROUTES, &Method::POST, "/api/v1/%64eclare").unwrap().route.needs, Need::Operate);
    for path in
        ["/api/v1", "/api/v1/", "/api/v1/queues/", "/api/v1/queues/%ff", "/api/v2/queues", "/api/v11/queues"]
    {
        assert_eq!(find(&ROUTES, &Method::GET, path).err().unwrap().code, "unknown_call", "{path}");
    }
    let refused = find(&ROUTES, &Method::PUT, "/api/v1/queues/q/redrive").err().unwrap();
    assert_eq!(refused.allowed.unwrap(), "GET, HEAD, POST, DELETE");
}
