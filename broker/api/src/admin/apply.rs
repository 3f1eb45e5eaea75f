//! `POST /api/v1/apply`: the text of manifests becomes declarations.

use std::path::Path;

use cmq_admin::{ApplyRequest, ApplyResponse, ManifestFile};
use cmq_declarations::apply::{ApplyMode, Prune};
use cmq_manifests::{FILES_MAX, ManifestError, Manifests, Texts};
use cmq_service::Service;
use hyper::StatusCode;

use super::frame::Need::Change;
use super::frame::{ApiError, Call, Route};

const FORM: &str = r#"{"files": [{"name", "text"}], "dryRun", "prune", "acceptLoss", "acceptOnly"}"#;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::new("POST /apply", "applyManifests", Change, apply).large_body::<ApplyRequest>().about(
        "Apply manifests to the whole cluster. It never changes what the operator declares. A \
         broker with `--manifests` takes only dry runs. It adopts what clients created. Nothing \
         changes if the plan has a problem, or drops messages without `acceptLoss`. Pass the \
         `losses` of a dry run as `acceptOnly` to refuse a plan that has grown since. A dry run \
         does not check limits and quotas.",
    )]
}

async fn apply(call: Call) -> Result<ApplyResponse, ApiError> {
    let service = call.service()?.clone();
    let mut request: ApplyRequest = call.json(FORM)?;
    if !(1..=FILES_MAX).contains(&request.files.len()) {
        return Err(ApiError::body(
            format!("there are {} files", request.files.len()),
            format!("1 to {FILES_MAX}"),
        ));
    }
    let mode = match request {
        ApplyRequest { dry_run: true, .. } => ApplyMode::DryRun,
        _ if service.cluster().rules().has_manifests => {
            let message =
                "this broker follows its own files (--manifests), which would undo the change: edit those";
            return Err(ApiError::new(StatusCode::CONFLICT, "follows_manifests", message));
        }
        ApplyRequest { accept_loss: true, .. } => ApplyMode::AcceptLoss,
        _ => ApplyMode::Lossless,
    };
    let (is_dry_run, accept_only) = (request.dry_run, request.accept_only.take());
    let lock = call.console.begin_declaring()?;
    service.cluster().catch_up().await?;
    // The task runs to its end if the caller leaves, so that half of it cannot mix with the next call.
    let work = tokio::spawn(async move {
        let (_lock, reader) = (lock, service.clone());
        let (warnings, wanted) = tokio::task::spawn_blocking(move || {
            read(&request, &reader).map(|manifests| {
                let warnings = Vec::from_iter(manifests.warnings().iter().map(ToString::to_string));
                (warnings, manifests.into_wanted(if request.prune { Prune::All } else { Prune::Nothing }))
            })
        })
        .await??;
        let mut report = service.declarations().apply(&wanted, mode, accept_only.as_deref()).await?;
        if !(report.applied || is_dry_run) || report.objects.iter().any(|object| object.problem.is_some()) {
            service.note_refusal();
        }
        report.warnings.extend(warnings);
        Ok(report)
    });
    work.await?
}

/// What the files declare.
fn read(request: &ApplyRequest, service: &Service) -> Result<Manifests, ManifestError> {
    let text = |file: &ManifestFile| Texts::from_reader(Path::new(&file.name), file.text.as_bytes());
    let texts: Texts = request.files.iter().map(text).collect::<Result<_, _>>()?;
    // An empty file may be the output of a program that failed.
    if request.prune
        && let Some(error) = texts.empty_error(Path::new(""))
    {
        return Err(error);
    }
    let manifests = cmq_manifests::parse(&texts, service.queues().naming())?.with_names_of(service);
    manifests.check_against(&service.queues().all())?;
    Ok(manifests)
}

impl From<ManifestError> for ApiError {
    fn from(error: ManifestError) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "invalid_manifests", error.to_string())
    }
}
