using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Virtual;

/// <content>Reports claims, and renames and abandons runs, as src/Keeper/Holds does.</content>
internal sealed partial class VirtualKeeper
{
    public void HandleAbandonCommand(string name, ulong startNumber) => RunWhenAwake(NextCommandDelay(), () =>
    {
        if (!_resourceRuns.TryGetValue((name, startNumber), out var run))
        {
            StopResource(name, startNumber);
            return;
        }

        world.Services?.OnAbandoned(host, run.Spec);
        FinishResourceRun(run, hasFailed: false, leaseEnded: false, "it was given up");
    });

    /// <summary>Reports the claims again, for a new connection.</summary>
    public void RepeatClaims()
    {
        foreach (var run in _resourceRuns.Values.Where(static run => !run.IsWaitingForEarlierRun).ToList()) ReportClaims(run);
    }

    private IReadOnlyList<ResourceClaim> ReportClaims(ResourceRun run)
    {
        if (world.Services?.ResolveClaims(run.Spec) is not [_, ..] claims) return [];
        var resolved = new Operation.ClaimsResolved(run.Spec.Name, run.StartNumber, claims);
        host.DeliverFromKeeper(node => node.OnClaimsResolved(host.LocalTime, resolved, host));
        return claims;
    }

    private void Continue(ResourceSpec spec, ulong startNumber, ulong continuedNumber)
    {
        var former = _resourceRuns.Values.FirstOrDefault(run => run.StartNumber == continuedNumber);
        if (former is not { IsRunning: true, IsStopping: false, HasFailed: false, HasLeaseExpired: false, SuspendedAt: null }
            || Holds(spec.Name))
        {
            ReportEnded(new Operation.Ended(spec.Name, startNumber, false, false, "it cannot take over its former name"));
            return;
        }

        var renamed = new ResourceRun(spec, startNumber)
        {
            KeeperGeneration = _generation,
            IsWaitingForEarlierRun = false,
            IsRunning = true,
            IsOnHold = former.IsOnHold,
            Policy = former.Policy,
        };
        if (Processes.Contains(continuedNumber)) Processes.Add(new ResourceProcesses.ResourceProcess(spec, startNumber));
        RemoveRun(former);
        _resourceRuns.Add((spec.Name, startNumber), renamed);
        _lastEndReports.Remove(spec.Name);
        world.OnResourceRenamed(host, spec);
        world.WriteTraceLine(host, $"renames {former.Spec.Name} ({continuedNumber:x}) to {spec.Name} ({startNumber:x})");
        ReportStarted(renamed);
        ReportClaims(renamed);
        ReportEnded(new Operation.Ended(former.Spec.Name, continuedNumber, false, false, "it has a new name"));
        CheckHealth(renamed);
    }
}
