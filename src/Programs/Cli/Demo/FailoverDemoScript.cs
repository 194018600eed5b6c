using System.Globalization;

namespace Membership.Cli.Demo;

/// <summary>
/// The failover demo. Injects typical failures into three nodes while the service receives 100 requests per second, and checks that the
/// service recovers and never runs on two nodes at once.
/// </summary>
internal sealed class FailoverDemoScript(DemoSession session, TimeProvider time)
{
    /// <summary>The number of nodes that the script needs.</summary>
    public const int NodeCount = 3;

    /// <summary>The timeout for each wait in a step. It is generous to allow for busy hosts. The actual downtime is printed.</summary>
    private static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(20);

    /// <summary>How long the active node is frozen. This is longer than the other nodes need for a failover.</summary>
    private static readonly TimeSpan FreezeDuration = TimeSpan.FromSeconds(4);

    /// <summary>How long a passive node is paused. This is longer than a lease.</summary>
    private static readonly TimeSpan PauseDuration = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long to keep sending requests after each step (50 requests), so that a second running instance would be detected.
    /// </summary>
    private static readonly TimeSpan ObservationPeriod = TimeSpan.FromMilliseconds(500);

    /// <summary>Runs all steps in order. Returns false at the first step that fails.</summary>
    public async Task<bool> RunAsync(CancellationToken cancellationToken)
    {
        // The ids are the values of "step" in the JSON output. Scripts select on them, so they never change.
        (string Id, string Title, string Expectation, Func<CancellationToken, Task<string?>> Act)[] steps =
        [
            ("start", "start the cluster", "Three daemons start. The service must respond from exactly one node, the active node.",
                RunStartupStepAsync),
            ("kill the owner's daemon", "kill the active node's daemon",
                "After SIGKILL, the service must stop on that node automatically and fail over to another node.", RunKillStepAsync),
            ("start it again", "restart the killed daemon",
                "The node must rejoin. The service must stay where it is, with no failed requests.",
                RunRestartStepAsync),
            ("pause a node that owns nothing", "pause a passive node",
                "The token stops for a while. The active node must keep its lease, and no request may fail.", RunPauseStepAsync),
            ("freeze the owner's daemon", "freeze the active node's daemon",
                "The service must fail over. When the frozen node resumes, it must not serve requests.",
                RunFreezeStepAsync),
            ("cut the owner off", "isolate the active node",
                "A network partition hides the failover from this node. It must stop the service before another node starts it.",
                RunIsolationStepAsync),
            ("power off a machine that owns nothing", "power off a passive node",
                "Clients of the service must not be affected: no request may fail.", RunPowerOffStepAsync),
            ("move the service", "move the service", "An operator moves the service to another node.", RunMoveStepAsync),
            ("stop the owner's daemon", "stop the active node's daemon",
                "A graceful shutdown, as with mbr node stop. The service must move before the node leaves.",
                RunShutdownStepAsync),
        ];
        for (var number = 1; number <= steps.Length; number++)
        {
            var (id, title, expectation, act) = steps[number - 1];
            await session.LogAsync($"== {number}/{steps.Length} {title}: {expectation}");
            await session.ResetStatisticsAsync();
            var failure = await act(cancellationToken);
            await Task.Delay(ObservationPeriod, time, cancellationToken);
            var count = await session.ReadStateAsync(state => state.Availability.Statistics, cancellationToken);
            if (count.SplitBrainResponses > 0)
                failure = $"split brain: two nodes served requests at the same time{(failure is null ? "" : $", and {failure}")}";
            await session.EndStepAsync(id, title, failure, count);
            if (failure is null) continue;
            await LogNodeStatesAsync(cancellationToken);
            return false;
        }

        return true;
    }

    private async Task<string?> RunStartupStepAsync(CancellationToken cancellationToken)
    {
        await session.StartNodesAsync(session.Nodes);
        return await WaitForFullClusterAsync(cancellationToken) ?? await WaitForFailoverAsync(0, cancellationToken);
    }

    private async Task<string?> RunKillStepAsync(CancellationToken cancellationToken)
    {
        var owner = await GetActiveNodeAsync(cancellationToken);
        await session.KillNodeAsync(owner);
        return await WaitForFailoverAsync(owner, cancellationToken);
    }

    private async Task<string?> RunRestartStepAsync(CancellationToken cancellationToken)
    {
        var owner = await GetActiveNodeAsync(cancellationToken);
        await session.StartNodesAsync(session.Nodes.Where(node => !session.IsNodeRunning(node)));
        return await WaitForFullClusterAsync(cancellationToken) ?? await VerifyNoInterruptionAsync(owner, cancellationToken);
    }

    private async Task<string?> RunPauseStepAsync(CancellationToken cancellationToken)
    {
        var owner = await GetActiveNodeAsync(cancellationToken);
        await session.FreezeNodeAsync(session.Nodes.Last(node => node != owner), PauseDuration, cancellationToken);
        await Task.Delay(PauseDuration, time, cancellationToken);
        return await WaitForFullClusterAsync(cancellationToken) ?? await VerifyNoInterruptionAsync(owner, cancellationToken);
    }

    private async Task<string?> RunFreezeStepAsync(CancellationToken cancellationToken)
    {
        var owner = await GetActiveNodeAsync(cancellationToken);
        var startedAt = time.GetTimestamp();
        await session.FreezeNodeAsync(owner, FreezeDuration, cancellationToken);
        if (await WaitForFailoverAsync(owner, cancellationToken) is { } failure) return failure;
        if (FreezeDuration - time.GetElapsedTime(startedAt) is { Ticks: > 0 } rest) await Task.Delay(rest, time, cancellationToken);
        return await WaitForFullClusterAsync(cancellationToken);
    }

    private async Task<string?> RunIsolationStepAsync(CancellationToken cancellationToken)
    {
        var owner = await GetActiveNodeAsync(cancellationToken);
        await session.SetFaultsAsync(FaultPlan.None with { Minority = [owner] }, cancellationToken);
        if (await WaitForFailoverAsync(owner, cancellationToken) is { } failure) return failure;
        await session.SetFaultsAsync(FaultPlan.None, cancellationToken);
        return await WaitForFullClusterAsync(cancellationToken);
    }

    private async Task<string?> RunPowerOffStepAsync(CancellationToken cancellationToken)
    {
        var owner = await GetActiveNodeAsync(cancellationToken);
        var idle = session.Nodes.Last(node => node != owner);
        await session.PowerOffNodeAsync(idle, cancellationToken);
        int[] others = [.. session.Nodes.Where(node => node != idle)];
        if (!await session.WaitForStateAsync(state => ShareQuorateView(state, others), StepTimeout, cancellationToken))
            return FormatTimeout($"{DemoText.FormatNodes(others)} did not form a view with quorum");
        await session.SetFaultsAsync(FaultPlan.None, cancellationToken);
        await session.StartNodesAsync([idle]);
        return await WaitForFullClusterAsync(cancellationToken) ?? await VerifyNoInterruptionAsync(owner, cancellationToken);
    }

    private async Task<string?> RunMoveStepAsync(CancellationToken cancellationToken)
    {
        var owner = await GetActiveNodeAsync(cancellationToken);
        var target = session.Nodes.First(node => node != owner);
        await session.MoveServiceAsync(target, cancellationToken);
        return await WaitForFailoverAsync(owner, cancellationToken)
            ?? (await GetActiveNodeAsync(cancellationToken) == target ? null : $"the service did not move to n{target}");
    }

    private async Task<string?> RunShutdownStepAsync(CancellationToken cancellationToken)
    {
        var owner = await GetActiveNodeAsync(cancellationToken);
        var stopping = session.StopNodeAsync(owner);
        var moved = await session.WaitForStateAsync(
            state => state[owner].ProcessId is null || (state.ServiceStatus is { Owner: > 0 } service && service.Owner != owner),
            StepTimeout, cancellationToken);
        var isStillRunning = await session.ReadStateAsync(state => state[owner].ProcessId is not null, cancellationToken);
        var code = await stopping;
        if (!moved || !isStillRunning) return $"n{owner} left the cluster before the service had moved to another node";
        return code == 0 ? await WaitForFailoverAsync(owner, cancellationToken) : $"n{owner} exited with exit code {code}";
    }

    /// <summary>
    /// Waits until the service responds from a node other than <paramref name="previousNode"/> and the cluster reports it running there.
    /// Returns the failure text on timeout, otherwise null.
    /// </summary>
    private async Task<string?> WaitForFailoverAsync(int previousNode, CancellationToken cancellationToken)
    {
        var hasFailedOver = await session.WaitForStateAsync(
            state => state.Availability.CurrentInstance is { } owner && owner.Node != previousNode
                && state.ServiceStatus is { State: V1.ResourceState.Running } service && service.Owner == owner.Node,
            StepTimeout,
            cancellationToken);
        return hasFailedOver
            ? null
            : FormatTimeout(
                previousNode == 0 ? "the service did not respond" : $"the service did not fail over from n{previousNode} to another node");
    }

    private async Task<string?> WaitForFullClusterAsync(CancellationToken cancellationToken) =>
        await session.WaitForStateAsync(state => ShareQuorateView(state, session.Nodes), StepTimeout, cancellationToken)
            ? null
            : FormatTimeout("the three nodes did not form one view with quorum");

    private static bool ShareQuorateView(DemoClusterState state, IReadOnlyList<int> nodes) =>
        state.ShareExactView(nodes) && nodes.All(node => state[node] is { Status.Quorate: true, Resources: not null });

    private async Task<string?> VerifyNoInterruptionAsync(int owner, CancellationToken cancellationToken)
    {
        await Task.Delay(ObservationPeriod, time, cancellationToken);
        var (now, lost) = await session.ReadStateAsync(
            state => (state.Availability.CurrentInstance?.Node, state.Availability.Statistics.Failed), cancellationToken);
        if (now != owner) return $"the service moved unexpectedly from n{owner} to n{now}";
        return lost == 0 ? null : $"{lost} requests failed";
    }

    private async Task<int> GetActiveNodeAsync(CancellationToken cancellationToken) =>
        await session.ReadStateAsync(
            state => state.Availability.CurrentInstance?.Node
                ?? throw new InvalidOperationException("the service has no active node, although the first step waits for one"),
            cancellationToken);

    private async Task LogNodeStatesAsync(CancellationToken cancellationToken)
    {
        var lines = await session.ReadStateAsync(
            state => state.Nodes.Select(node =>
                $"     n{node.Id}: pid {node.ProcessId?.ToString(CultureInfo.InvariantCulture) ?? "none"}, "
                + $"view {DemoText.FormatNodes(node.ViewMembers)}, " +
                $"quorum: {node.Status?.QuorumReason ?? "no response"}, "
                + $"{string.Join(", ", node.Resources?.Resources.Select(DemoText.FormatService) ?? ["resources unknown"])}").ToList(),
            cancellationToken);
        foreach (var line in lines) await session.LogAsync(line);
    }

    private static string FormatTimeout(string failure) =>
        $"{failure} within {StepTimeout.TotalSeconds.ToString(CultureInfo.InvariantCulture)} s";
}
