//! The OpenAPI document, generated from the routes and their types.

use cmq_admin::ErrorAnswer;
use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

use super::frame::Need::Read;
use super::frame::{ApiError, Call, Need, PREFIX, Parameter, Respond, Route, Values};

/// Schemas of responses that have fields of a manifest. Their bounds are no promise to a reader: a later release may allow more.
const REPORTED_SETTINGS: [&str; 4] = ["QueueAttributes", "RetryBackoff", "GroupLimits", "ScheduleStatus"];

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /openapi.json", "getOpenApi", Read, serve)
            .for_teams()
            .computes()
            .about("Get this document."),
    ]
}

async fn serve(call: Call) -> Result<Value, ApiError> {
    Ok(document(call.routes))
}

pub(super) fn document(routes: &[Route]) -> Value {
    let settings =
        SchemaSettings::draft2020_12().with(|it| it.definitions_path = "/components/schemas".into());
    let mut requests = settings.clone().for_deserialize().into_generator();
    let mut responses = settings.for_serialize().into_generator();
    let mut paths = json!({});
    for route in routes {
        paths[route.path][route.method.to_lowercase()] = operation(route, &mut requests, &mut responses);
    }
    let error = json!({ "description": "The call failed.", "content": ErrorAnswer::content(&mut responses) });
    let mut schemas = responses.take_definitions(true);
    for name in REPORTED_SETTINGS {
        remove_bounds(&mut schemas[name]);
    }
    // A type that goes both ways gets the schema of requests, which requires fewer fields.
    schemas.extend(requests.take_definitions(true));
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "CMQ admin API",
            "version": "1",
            "description": include_str!("openapi.md"),
        },
        "servers": [{ "url": PREFIX }],
        "security": [{}, { "consoleKey": [] }, { "certificate": [] }],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "responses": { "Error": error },
            "parameters": {
                "RequestedBy": {
                    "name": "X-Requested-By",
                    "in": "header",
                    "required": true,
                    "description": "Any text that says who calls. A page of another site cannot set it.",
                    "schema": { "type": "string", "minLength": 1 },
                },
            },
            "securitySchemes": {
                "consoleKey": { "type": "http", "scheme": "bearer", "description": "With `--console-addr` or `--console-key`." },
                "teamToken": { "type": "http", "scheme": "bearer", "description": "With self-service: a token of the ServiceAccount `cmq-console`, for its namespace." },
                "idToken": { "type": "http", "scheme": "bearer", "description": "With `--people`: the ID token of a person with this role or a higher one." },
                "certificate": { "type": "mutualTLS", "description": "With `--admin-tls`." },
            },
        },
    })
}

fn remove_bounds(schema: &mut Value) {
    let fields = schema["properties"].as_object_mut().into_iter().flat_map(Map::values_mut);
    for field in fields.filter_map(Value::as_object_mut) {
        field.retain(|keyword, _| !matches!(&**keyword, "maximum" | "minLength" | "maxLength" | "pattern"));
        field.entry("minimum").and_modify(|least| *least = json!(0));
    }
}

fn operation(route: &Route, requests: &mut SchemaGenerator, responses: &mut SchemaGenerator) -> Value {
    let in_path = |(name, _): (&str, usize)| json!({ "name": name, "in": "path", "required": true, "schema": { "type": "string" } });
    let mut parameters = Vec::from_iter(route.path_parameters().map(in_path));
    parameters.extend(route.parameters.iter().map(in_query));
    if route.method != "GET" {
        parameters.push(json!({ "$ref": "#/components/parameters/RequestedBy" }));
    }
    let (summary, details) = route.description.split_once(". ").unzip();
    let mut operation = json!({
        "operationId": route.id,
        "summary": summary.unwrap_or(route.description.trim_end_matches('.')),
        "parameters": parameters,
        "responses": {
            "200": { "description": "Success.", "content": (route.response)(responses) },
            "default": { "$ref": "#/components/responses/Error" },
        },
    });
    if let Some(details) = details {
        operation["description"] = details.into();
    }
    if let Some(content) = route.request {
        operation["requestBody"] = json!({
            "description": format!("At most {} KiB.", route.body_bytes_max >> 10),
            "required": route.is_body_required,
            "content": content(requests),
        });
    }
    operation["security"] = security(route).into();
    operation
}

/// The credentials that allow a call, any one of them. An ID token also needs the role that is given as its scope.
fn security(route: &Route) -> Vec<Value> {
    let for_people = matches!(route.needs, Need::Read | Need::Change);
    let credentials = [
        (true, json!({})),
        (route.needs != Need::Operate, json!({ "consoleKey": [] })),
        (true, json!({ "certificate": [] })),
        (route.is_for_teams, json!({ "teamToken": [] })),
        (for_people, json!({ "idToken": [route.role] })),
    ];
    credentials.into_iter().filter_map(|(allows, credential)| allows.then_some(credential)).collect()
}

fn in_query(parameter: &Parameter) -> Value {
    let schema = match parameter.values {
        Values::Any => json!({ "type": "string" }),
        Values::Text(max) => json!({ "type": "string", "minLength": 1, "maxLength": max }),
        Values::Number(min, max) => json!({ "type": "integer", "minimum": min, "maximum": max }),
        Values::OneOf(words) => json!({ "type": "string", "enum": words, "default": words[0] }),
        Values::Flag => json!({ "type": "boolean", "default": false }),
    };
    json!({ "name": parameter.name, "in": "query", "description": parameter.description, "schema": schema })
}
