//! `POST /api/v1/apply`: the text of manifests becomes declarations.

use std::path::Path;

use cmq_admin::{ApplyRequest, ApplyResponse, ManifestFile};
use cmq_declarations::apply::{ApplyMode, Prune};
use cmq_manifests::{FILES_MAX, ManifestError, Manifests, Texts};
use hyper::StatusCode;

use super::frame::Need::Change;
use super::frame::{ApiError, Call, Route};

/// Characters of a file's name that are kept. Each object and each problem has a copy of it.
const NAME_CHARS_MAX: usize = 256;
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
    let request: ApplyRequest = call.json(FORM)?;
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
    let declaring = call.console.begin_declaring()?;
    service.cluster().catch_up().await?;
    let work = async move {
        let manifests = read(&call, &request)?;
        let warnings = Vec::from_iter(manifests.warnings().iter().map(ToString::to_string));
        let wanted = manifests.into_wanted(if request.prune { Prune::All } else { Prune::Nothing });
        let mut report = service.declarations().apply(&wanted, mode, request.accept_only.as_deref()).await?;
        if !(report.applied || request.dry_run)
            || report.objects.iter().any(|object| object.problem.is_some())
        {
            service.note_refusal();
        }
        report.warnings.extend(warnings);
        Ok(report)
    };
    declaring.run(work).await
}

/// What the files declare.
fn read(call: &Call, request: &ApplyRequest) -> Result<Manifests, ApiError> {
    let text = |file: &ManifestFile| {
        Texts::from_reader(Path::new(&format!("{:.NAME_CHARS_MAX$}", file.name)), file.text.as_bytes())
    };
    let texts: Texts = request.files.iter().map(text).collect::<Result<_, _>>()?;
    // The body, the request and the texts each have all files.
    let bytes = 3 * call.body.len() + texts.memory_bytes(call.charge.bytes_max());
    call.charge.cover(bytes)?;
    // An empty file may be the output of a program that failed.
    if request.prune
        && let Some(error) = texts.empty_error(Path::new(""))
    {
        return Err(error.into());
    }
    let service = call.service()?;
    let manifests = cmq_manifests::parse(&texts, service.queues().naming())?;
    call.charge.cover(bytes + manifests.credentials_memory_bytes())?;
    let manifests = manifests.with_names_of(service);
    manifests.check_against(&service.queues().all())?;
    Ok(manifests)
}

impl From<ManifestError> for ApiError {
    fn from(error: ManifestError) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "invalid_manifests", error.to_string())
    }
}
