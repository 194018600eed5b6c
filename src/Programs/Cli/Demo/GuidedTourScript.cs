using System.Globalization;

namespace Membership.Cli.Demo;

/// <summary>
/// The guided tour. Each step announces the expected behaviour, applies an action or fault to the cluster, and checks the result.
/// </summary>
internal sealed class GuidedTourScript(DemoSession session, TimeProvider time, TimeSpan pause)
{
    private const int MessagesPerStep = 500;
    private const double PacketLossRatio = 0.2;

    /// <summary>
    /// The timeout for each wait in a step. It is generous because the tour checks correctness, not speed, and must also pass on busy
    /// hosts.
    /// </summary>
    private static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan FreezeDuration = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan StabilityPeriod = TimeSpan.FromSeconds(3);

    /// <summary>Runs all steps in order on five nodes. Returns false at the first step that fails.</summary>
    public async Task<bool> RunAsync(CancellationToken cancellationToken)
    {
        (string Title, string Expectation, Func<CancellationToken, Task<string?>> Act)[] steps =
        [
            ("form a cluster", "Five daemons start at once. They must agree on one view (membership list) of all five nodes, with quorum.",
                FormClusterAsync),
            ("order messages", "All five nodes send random messages. Every node must deliver all messages in the same order.",
                RunOrderingStepAsync),
            ("kill n5", "n5 is killed with SIGKILL, without warning. The other four nodes must continue in a new view.", RunKillStepAsync),
            ("restart n5", "n5 must rejoin the cluster and deliver the same messages as the other nodes.", RunRestartStepAsync),
            ("partition n1 n2 n3 | n4 n5",
                "No packets pass between the partitions. Each must form its own view, and only the majority may have quorum.",
                RunPartitionStepAsync),
            ("heal the partition", "The partitions must merge into one view automatically.", RunHealStepAsync),
            ("fail a link in one direction",
                "n1 cannot receive from n2, but n2 still receives from n1. The cluster must exclude one of them and stay stable, "
                + "without flapping.",
                RunOneWayFailureStepAsync),
            ("repair the link", "All five nodes must be in one view again.", RunHealStepAsync),
            ("freeze n3 for 5 s",
                "n3 stops responding, like a hung host. The other nodes must continue, and n3 must rejoin automatically when it resumes.",
                RunFreezeStepAsync),
            ("drop 20 % of packets",
                "Every node drops 20 % of its incoming packets. Messages must still be delivered, in the same order on all nodes.",
                RunPacketLossStepAsync),
            ("stop cleanly", "All daemons must exit with code 0, and the message order must have matched on all nodes throughout the tour.",
                RunShutdownStepAsync),
        ];
        for (var number = 1; number <= steps.Length; number++)
        {
            var (title, expectation, act) = steps[number - 1];
            await session.LogAsync($"== {number}/{steps.Length} {title}: {expectation}");
            if (pause > TimeSpan.Zero) await Task.Delay(pause, time, cancellationToken);
            var started = time.GetTimestamp();
            var failure = await RunStepAsync(act, cancellationToken);
            await session.LogAsync(
                failure is null
                    ? $"PASS {title} ({time.GetElapsedTime(started).TotalMilliseconds.ToString("0", CultureInfo.InvariantCulture)} ms)"
                    : $"FAIL {title}: {failure}");
            if (failure is null) continue;
            await LogNodeStatesAsync(cancellationToken);
            return false;
        }

        return true;
    }

    private static async Task<string?> RunStepAsync(Func<CancellationToken, Task<string?>> act, CancellationToken cancellationToken)
    {
        try
        {
            return await act(cancellationToken);
        }
        catch (OrderMismatchException mismatch)
        {
            return $"message order differs between nodes: {mismatch.Message}";
        }
    }

    private async Task<string?> FormClusterAsync(CancellationToken cancellationToken)
    {
        var startedAt = GetTimestamp();
        await session.StartNodesAsync(session.Nodes);
        if (!await WaitForQuorateViewAsync(session.Nodes, cancellationToken))
            return FormatTimeout("the five nodes did not form one view with quorum");
        await LogViewChangeTimeAsync("time until all five nodes shared one view", startedAt, session.Nodes, cancellationToken);
        return null;
    }

    private async Task<string?> RunOrderingStepAsync(CancellationToken cancellationToken)
    {
        session.SetMessageRate(DemoSession.DefaultMessageRate);
        return await VerifyDeliveriesAsync(session.Nodes, cancellationToken);
    }

    private async Task<string?> RunKillStepAsync(CancellationToken cancellationToken)
    {
        int[] others = [1, 2, 3, 4];
        var startedAt = GetTimestamp();
        await session.KillNodeAsync(5);
        if (!await WaitForQuorateViewAsync(others, cancellationToken)) return FormatTimeout("n1 to n4 did not form a view with quorum");
        await LogViewChangeTimeAsync("time from the kill until all four nodes had the new view", startedAt, others, cancellationToken);
        return await VerifyDeliveriesAsync(others, cancellationToken);
    }

    private async Task<string?> RunRestartStepAsync(CancellationToken cancellationToken)
    {
        var startedAt = GetTimestamp();
        await session.StartNodesAsync([5]);
        if (!await WaitForQuorateViewAsync(session.Nodes, cancellationToken)) return FormatTimeout("n5 did not rejoin the cluster");
        await LogViewChangeTimeAsync("time from process start until n5 rejoined", startedAt, session.Nodes, cancellationToken);
        return await VerifyDeliveriesAsync(session.Nodes, cancellationToken);
    }

    private async Task<string?> RunPartitionStepAsync(CancellationToken cancellationToken)
    {
        int[] majority = [1, 2, 3];
        int[] minority = [4, 5];
        var startedAt = GetTimestamp();
        await session.SetFaultsAsync(FaultPlan.None with { Minority = minority }, cancellationToken);
        if (!await WaitForQuorateViewAsync(majority, cancellationToken))
            return FormatTimeout("n1 n2 n3 did not form their own view with quorum");
        await LogViewChangeTimeAsync("time from the partition until the majority had a new view", startedAt, majority, cancellationToken);
        var isMinorityInquorate = await session.WaitForStateAsync(
            state => state.ShareExactView(minority) && minority.All(node => state[node].Status is { Quorate: false }), StepTimeout,
            cancellationToken);
        if (!isMinorityInquorate) return FormatTimeout("n4 n5 did not form their own view without quorum");
        return await VerifyDeliveriesAsync(majority, cancellationToken) ?? await VerifyDeliveriesAsync(minority, cancellationToken);
    }

    private async Task<string?> RunHealStepAsync(CancellationToken cancellationToken)
    {
        var startedAt = GetTimestamp();
        await session.SetFaultsAsync(FaultPlan.None, cancellationToken);
        if (!await WaitForQuorateViewAsync(session.Nodes, cancellationToken))
            return FormatTimeout("the five nodes did not form one view with quorum");
        await LogViewChangeTimeAsync("time from the repair until all nodes shared one view", startedAt, session.Nodes, cancellationToken);
        return await VerifyDeliveriesAsync(session.Nodes, cancellationToken);
    }

    private async Task<string?> RunOneWayFailureStepAsync(CancellationToken cancellationToken)
    {
        await session.SetFaultsAsync(FaultPlan.None with { OneWay = (1, 2) }, cancellationToken);
        var startedAt = time.GetTimestamp();
        string? settled = null;
        var since = startedAt;
        var stable = await session.WaitForStateAsync(
            state =>
            {
                var view = FindFourNodeView(state);
                if (view is null || view != settled) (settled, since) = (view, time.GetTimestamp());
                return settled is not null && time.GetElapsedTime(since) >= StabilityPeriod;
            },
            StepTimeout,
            cancellationToken);
        if (!stable) return FormatTimeout($"no four-node view became stable (unchanged for {StabilityPeriod.TotalSeconds} s)");
        var members = await session.ReadStateAsync(state => GetLargestPartition(state), cancellationToken);
        await session.LogAsync(
            $"     stable view of {DemoText.FormatNodes(members)} reached after "
            + $"{FormatMilliseconds(time.GetElapsedTime(startedAt, since))} ms");
        return await VerifyDeliveriesAsync(members, cancellationToken);
    }

    private async Task<string?> RunFreezeStepAsync(CancellationToken cancellationToken)
    {
        int[] others = [1, 2, 4, 5];
        var startedAt = GetTimestamp();
        await session.FreezeNodeAsync(3, FreezeDuration, cancellationToken);
        if (!await WaitForQuorateViewAsync(others, cancellationToken))
            return FormatTimeout("the other nodes did not form a view without n3");
        await LogViewChangeTimeAsync("time from the freeze until the view excluded n3", startedAt, others, cancellationToken);
        if (!await WaitForQuorateViewAsync(session.Nodes, cancellationToken)) return FormatTimeout("n3 did not rejoin the cluster");
        await LogViewChangeTimeAsync("time from the freeze until n3 rejoined", startedAt, session.Nodes, cancellationToken);
        return await VerifyDeliveriesAsync(session.Nodes, cancellationToken);
    }

    private async Task<string?> RunPacketLossStepAsync(CancellationToken cancellationToken)
    {
        await session.SetFaultsAsync(FaultPlan.None with { Loss = PacketLossRatio }, cancellationToken);
        var failure = await VerifyDeliveriesAsync(session.Nodes, cancellationToken);
        await session.SetFaultsAsync(FaultPlan.None, cancellationToken);
        if (failure is not null) return failure;
        return await WaitForQuorateViewAsync(session.Nodes, cancellationToken)
            ? null
            : FormatTimeout("after the packet loss, the five nodes did not form one view");
    }

    private async Task<string?> RunShutdownStepAsync(CancellationToken cancellationToken)
    {
        session.SetMessageRate(0);
        var (order, unexpectedExits) = await session.ReadStateAsync(
            state => (state.OrderVerifier.GetPartitions() is [var partition, ..]
                ? DemoText.FormatOrder(partition, state.OrderVerifier)
                : "message order: no messages delivered",
                state.UnexpectedExits.ToList()),
            cancellationToken);
        await session.LogAsync($"     {order}");
        var codes = await session.StopAllAsync();
        var confirmed = await session.ReadStateAsync(state => state.OrderVerifier.ConfirmedMessageCount, cancellationToken);
        await session.LogAsync($"     {DemoText.FormatCount(confirmed)} messages compared between nodes in total");
        var differences = await session.ReadStateAsync(state => state.OrderVerifier.Differences.ToList(), cancellationToken);
        if (differences.Count > 0) return $"message order differs between nodes: {differences[0]}";
        if (unexpectedExits.Count > 0) return unexpectedExits[0];
        var bad = codes.Where(code => code.Value != 0).Select(code => $"n{code.Key} exited with exit code {code.Value}").ToList();
        return bad.Count == 0 && codes.Count == session.Nodes.Count
            ? null
            : string.Join(", ", bad.DefaultIfEmpty("not all nodes were running"));
    }

    private Task<bool> WaitForQuorateViewAsync(IReadOnlyList<int> nodes, CancellationToken cancellationToken) => session.WaitForStateAsync(
        state => state.ShareExactView(nodes) && nodes.All(node => state[node].Status is { Quorate: true }), StepTimeout, cancellationToken);

    // Waits until these nodes share a view and each has delivered more messages in the same order. Returns the failure text on timeout,
    // otherwise null.
    private async Task<string?> VerifyDeliveriesAsync(IReadOnlyList<int> nodes, CancellationToken cancellationToken)
    {
        var before = await session.ReadStateAsync(
            state => nodes.ToDictionary(node => node, node => state[node].DeliveredCount), cancellationToken);
        string order = "";
        var more = await session.WaitForStateAsync(
            state =>
            {
                if (state.OrderVerifier.DifferenceCount > 0) throw new OrderMismatchException(state.OrderVerifier.Differences[0]);
                var partition = state.OrderVerifier.GetPartitions()
                    .FirstOrDefault(candidate => candidate.Nodes.SequenceEqual(nodes) && candidate.LocatedNodes == nodes.Count);
                if (partition is null || partition.CommonMessages == 0) return false;
                order = DemoText.FormatOrder(partition, state.OrderVerifier);
                return nodes.All(node => state[node].DeliveredCount - before[node] >= MessagesPerStep);
            },
            StepTimeout,
            cancellationToken);
        if (!more) return FormatTimeout($"{DemoText.FormatNodes(nodes)} delivered fewer than {MessagesPerStep} new messages");
        await session.LogAsync($"     {order}");
        return null;
    }

    private async Task LogViewChangeTimeAsync(
        string description, long startedAt, IReadOnlyList<int> nodes, CancellationToken cancellationToken)
    {
        // Daemons on this host timestamp views with the same clock as Stopwatch, so the timestamps can be subtracted.
        var last = await session.ReadStateAsync(state => nodes.Max(node => state[node].View?.TNs ?? 0), cancellationToken);
        await session.LogAsync($"     {description}: {FormatMilliseconds(TimeSpan.FromMicroseconds((last - startedAt) / 1000.0))} ms");
    }

    private async Task LogNodeStatesAsync(CancellationToken cancellationToken)
    {
        var lines = await session.ReadStateAsync(
            state => state.Nodes.Select(node =>
                $"     n{node.Id}: pid {node.ProcessId?.ToString(CultureInfo.InvariantCulture) ?? "none"}, "
                + $"view {node.View?.Id ?? "none"} {DemoText.FormatNodes(node.ViewMembers)}, " +
                $"ring {node.Status?.RingState ?? "no response"}, quorum: {node.Status?.QuorumReason ?? "no response"}").ToList(),
            cancellationToken);
        foreach (var line in lines) await session.LogAsync(line);
    }

    private static string? FindFourNodeView(DemoClusterState state)
    {
        var members = GetLargestPartition(state);
        return members.Count == 4 && !(members.Contains(1) && members.Contains(2)) && state.ShareExactView(members)
            ? state[members[0]].View?.Id
            : null;
    }

    private static IReadOnlyList<int> GetLargestPartition(DemoClusterState state) =>
        state.OrderVerifier.GetPartitions() is [var partition, ..] ? partition.Nodes : [];

    private long GetTimestamp() => time.GetTimestamp();

    private static string FormatTimeout(string description) =>
        $"{description} within {StepTimeout.TotalSeconds.ToString(CultureInfo.InvariantCulture)} s";

    private static string FormatMilliseconds(TimeSpan span) => span.TotalMilliseconds.ToString("0", CultureInfo.InvariantCulture);
}

/// <summary>
/// Thrown when nodes delivered different messages at the same position in the order. Aborts the step, because waiting longer is pointless.
/// </summary>
internal sealed class OrderMismatchException(string message) : Exception(message);
