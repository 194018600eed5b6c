using Membership.ResourceTypes;

namespace Membership.Failover.Lifecycle;

/// <summary>Keeps the health check of a running instance in effect until its new one has passed (I120).</summary>
internal static class CheckTrials
{
    /// <summary>Updates the record of an instance that is about to get this configuration.</summary>
    /// <param name="isRedefined">The instance does not run, or must restart for the new settings.</param>
    public static void OnConfigured(InstanceEntry entry, ResourceSpec next, bool isRedefined)
    {
        var (spec, record) = (entry.Spec, entry.Record);
        if ((spec.Type, spec.Settings) == (next.Type, next.Settings)) return;

        // A check that is changed with a restart, or while the service is down, may be what lets it start.
        var keepsCheck = (entry.IsRunning && !isRedefined)
            || (spec.Type == next.Type && !HealthCheckChange.NeedsTrial(spec.Settings, next.Settings));
        var proven = record.ProvenSettings ?? spec.Settings;
        record.ProvenSettings = keepsCheck && HealthCheckChange.NeedsTrial(proven, next.Settings) ? proven : null;
    }

    public static void OnPassed(InstanceEntry entry, Operation.CheckPassed passed)
    {
        if (entry.Spec.Settings == passed.Settings) entry.Record.ProvenSettings = null;
    }
}
