using Membership.Failover;
using Membership.Tests.Edits;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Checks that the forecast for a single command or edit in a cluster at rest comes true (I83).</summary>
internal sealed class ForecastCheck(SimulatedCluster world, StopChecker checker, SimulatedHost console, OperatorIntent before)
{
    // Not null: the cluster is at rest.
    private readonly (Forecast? Forecast, FailoverState State, Quorum.QuorumState Quorum) _known =
        (console.Node!.FailoverForecast, console.Node.Resources, console.Node.Quorum);

    private FailoverState? _predicted;

    /// <summary>Predicts the outcome, unless it depends on what only the keepers can find out.</summary>
    public void Predict(OperatorIntent intent, IReadOnlyList<Operation> commands, ResourceSpec[]? file)
    {
        if (FileEditor.HasHiddenConflict(before.File) || FileEditor.HasHiddenConflict(intent.File)
            || IsNameTakingOverFromAnotherNode(intent))
            return;
        var members = _known.Quorum.Members.Where(static member => member.IsPresent).Select(static member => member.Node).ToList();
        _predicted = _known.Forecast?.After(members, _known.Quorum, commands, file).State;
    }

    public void Verify(OperatorIntent intent, FailoverState outcome, string step)
    {
        if (_predicted is null || IsDiskTakenUnderAnotherPath(intent)) return;
        if (Summarize(_predicted, _known.State).Except(Summarize(outcome, _known.State)).FirstOrDefault() is { } wrong)
            throw new InvariantViolationException("I83", $"the forecast for \"{step}\" was wrong to say: {wrong}");
    }

    /// <summary>
    /// Returns true if a running name now stands for a service that runs on another node under another name. It starts on either node,
    /// depending on which of the two stops first.
    /// </summary>
    private bool IsNameTakingOverFromAnotherNode(OperatorIntent intent)
    {
        var running = world.Hosts.SelectMany(
            static host => host.ListProcesses(),
            (host, each) => (Host: host, Name: each.Spec.ConfiguredName, checker.Describe(each.Spec).Thing)).ToList();
        return intent.File.Exists(service => running.Exists(own => own.Name == service.Name && own.Thing != service.Thing
            && running.Exists(other => other.Thing == service.Thing && other.Host != own.Host)));
    }

    /// <summary>Returns true if a mount still has the disk of another, by a path that only the keepers can compare.</summary>
    private bool IsDiskTakenUnderAnotherPath(OperatorIntent intent) =>
        world.Hosts.SelectMany(static host => host.ListProcesses()).Select(each => checker.Describe(each.Spec)).Any(
            running => running.Disk is not null && intent.File.Exists(
                service => service.Disk == running.Disk && service.Thing != running.Thing && service.Revision != running.Revision));

    /// <summary>An unmanaged copy is left out, because a forecast runs no probes.</summary>
    private static IEnumerable<string> Summarize(FailoverState state, FailoverState before) =>
        from resource in state.Resources
        let stop = before.Resources.FirstOrDefault(each => each.Spec.Name == resource.Spec.Name)?.LastStop
        let owner = resource.Code == ReasonCodes.Unmanaged ? null : resource.Owner
        select $"{resource.Spec.Name} is on [{owner}]{(resource.LastStop == stop ? "" : " after a stop")}";
}
