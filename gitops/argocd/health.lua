-- Argo CD health check for every kind of cmq.dev.
local status = obj.status or {}
local ready = { message = "The operator has not reported on this object yet" }
local active = {}
for _, condition in ipairs(status.conditions or {}) do
  if condition.type == "Ready" then
    ready = condition
  end
  if condition.status == "True" then
    active[condition.type] = condition
  end
end

if obj.metadata.deletionTimestamp then
  local blocked = active.DeletionBlocked
  return { status = "Progressing", message = blocked and blocked.message or "The object is being deleted" }
elseif status.observedGeneration ~= obj.metadata.generation then
  return { status = "Progressing", message = "The operator has not seen this change yet" }
elseif active.Stalled then
  return { status = "Degraded", message = active.Stalled.message }
elseif ready.reason == "RevocationPaused" then
  -- A pause that lets a revoked caller in must not look like a harmless one.
  return { status = "Degraded", message = ready.message }
elseif active.Paused or ready.reason == "Stopped" or ready.reason == "BrokerStopped" then
  -- Suspended would never end a wave, and so block the commit that resumes the object.
  return { status = "Healthy", message = (active.Paused or ready).message }
elseif active.Reconciling or not active.Ready then
  return { status = "Progressing", message = (active.Reconciling or ready).message }
end
return { status = "Healthy", message = ready.message }
