using System.Globalization;

namespace Membership.Cli.Demo;

/// <summary>The guided tour. Each step announces the expected behaviour, applies an action or fault to the cluster, and checks the result.</summary>
internal sealed class Tour(DemoSession session, TimeProvider time, TimeSpan pause)
{
    private const int MessagesPerStep = 500;
    private const double LossShare = 0.2;

    /// <summary>The timeout for each wait in a step. It is generous because the tour checks correctness, not speed, and must also pass on busy hosts.</summary>
    private static readonly TimeSpan StepLimit = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan Freeze = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan SettledFor = TimeSpan.FromSeconds(3);

    /// <summary>Runs all steps in order on five nodes. Returns false at the first step that fails.</summary>
    public async Task<bool> RunAsync(CancellationToken cancellationToken)
    {
        (string Title, string Promise, Func<CancellationToken, Task<string?>> Act)[] steps =
        [
            ("form a cluster", "Five daemons start at once. They must agree on one view (membership list) of all five nodes, with quorum.", FormAsync),
            ("order messages", "All five nodes send random messages. Every node must deliver all messages in the same order.", OrderAsync),
            ("kill n5", "n5 is killed with SIGKILL, without warning. The other four nodes must continue in a new view.", KillAsync),
            ("restart n5", "n5 must rejoin the cluster and deliver the same messages as the other nodes.", RestartAsync),
            ("partition n1 n2 n3 | n4 n5", "No packets pass between the partitions. Each must form its own view, and only the majority may have quorum.", SplitAsync),
            ("heal the partition", "The partitions must merge into one view automatically.", HealAsync),
            ("fail a link in one direction", "n1 cannot receive from n2, but n2 still receives from n1. The cluster must exclude one of them and stay stable, without flapping.", OneWayAsync),
            ("repair the link", "All five nodes must be in one view again.", HealAsync),
            ("freeze n3 for 5 s", "n3 stops responding, like a hung host. The other nodes must continue, and n3 must rejoin automatically when it resumes.", FreezeAsync),
            ("drop 20 % of packets", "Every node drops 20 % of its incoming packets. Messages must still be delivered, in the same order on all nodes.", LossAsync),
            ("stop cleanly", "All daemons must exit with code 0, and the message order must have matched on all nodes throughout the tour.", StopAsync),
        ];
        for (var number = 1; number <= steps.Length; number++)
        {
            var (title, promise, act) = steps[number - 1];
            await session.NoteAsync($"== {number}/{steps.Length} {title}: {promise}");
            if (pause > TimeSpan.Zero) await Task.Delay(pause, time, cancellationToken);
            var started = time.GetTimestamp();
            var failure = await CheckAsync(act, cancellationToken);
            await session.NoteAsync(failure is null ? $"PASS {title} ({time.GetElapsedTime(started).TotalMilliseconds.ToString("0", CultureInfo.InvariantCulture)} ms)" : $"FAIL {title}: {failure}");
            if (failure is null) continue;
            await DescribeAsync(cancellationToken);
            return false;
        }

        return true;
    }

    private static async Task<string?> CheckAsync(Func<CancellationToken, Task<string?>> act, CancellationToken cancellationToken)
    {
        try
        {
            return await act(cancellationToken);
        }
        catch (OrderDiffersException different)
        {
            return $"message order differs between nodes: {different.Message}";
        }
    }

    private async Task<string?> FormAsync(CancellationToken cancellationToken)
    {
        var began = Stamp();
        await session.StartAsync(session.Nodes);
        if (!await TogetherAsync(session.Nodes, cancellationToken)) return Late("the five nodes did not form one view with quorum");
        await MeasureAsync("time until all five nodes shared one view", began, session.Nodes, cancellationToken);
        return null;
    }

    private async Task<string?> OrderAsync(CancellationToken cancellationToken)
    {
        session.Pump(DemoSession.DefaultPumpRate);
        return await MoreMessagesAsync(session.Nodes, cancellationToken);
    }

    private async Task<string?> KillAsync(CancellationToken cancellationToken)
    {
        int[] others = [1, 2, 3, 4];
        var began = Stamp();
        await session.KillAsync(5);
        if (!await TogetherAsync(others, cancellationToken)) return Late("n1 to n4 did not form a view with quorum");
        await MeasureAsync("time from the kill until all four nodes had the new view", began, others, cancellationToken);
        return await MoreMessagesAsync(others, cancellationToken);
    }

    private async Task<string?> RestartAsync(CancellationToken cancellationToken)
    {
        var began = Stamp();
        await session.StartAsync([5]);
        if (!await TogetherAsync(session.Nodes, cancellationToken)) return Late("n5 did not rejoin the cluster");
        await MeasureAsync("time from process start until n5 rejoined", began, session.Nodes, cancellationToken);
        return await MoreMessagesAsync(session.Nodes, cancellationToken);
    }

    private async Task<string?> SplitAsync(CancellationToken cancellationToken)
    {
        int[] majority = [1, 2, 3];
        int[] minority = [4, 5];
        var began = Stamp();
        await session.SetFaultsAsync(FaultPlan.None with { Minority = minority }, cancellationToken);
        if (!await TogetherAsync(majority, cancellationToken)) return Late("n1 n2 n3 did not form their own view with quorum");
        await MeasureAsync("time from the partition until the majority had a new view", began, majority, cancellationToken);
        var alone = await session.WaitAsync(
            picture => picture.IsOneView(minority) && minority.All(node => picture[node].Status is { Quorate: false }), StepLimit, cancellationToken);
        if (!alone) return Late("n4 n5 did not form their own view without quorum");
        return await MoreMessagesAsync(majority, cancellationToken) ?? await MoreMessagesAsync(minority, cancellationToken);
    }

    private async Task<string?> HealAsync(CancellationToken cancellationToken)
    {
        var began = Stamp();
        await session.SetFaultsAsync(FaultPlan.None, cancellationToken);
        if (!await TogetherAsync(session.Nodes, cancellationToken)) return Late("the five nodes did not form one view with quorum");
        await MeasureAsync("time from the repair until all nodes shared one view", began, session.Nodes, cancellationToken);
        return await MoreMessagesAsync(session.Nodes, cancellationToken);
    }

    private async Task<string?> OneWayAsync(CancellationToken cancellationToken)
    {
        await session.SetFaultsAsync(FaultPlan.None with { OneWay = (1, 2) }, cancellationToken);
        var began = time.GetTimestamp();
        string? settled = null;
        var since = began;
        var stable = await session.WaitAsync(
            picture =>
            {
                var view = SettledView(picture);
                if (view is null || view != settled) (settled, since) = (view, time.GetTimestamp());
                return settled is not null && time.GetElapsedTime(since) >= SettledFor;
            },
            StepLimit,
            cancellationToken);
        if (!stable) return Late($"no four-node view became stable (unchanged for {SettledFor.TotalSeconds} s)");
        var members = await session.ReadAsync(picture => Largest(picture), cancellationToken);
        await session.NoteAsync($"     stable view of {DemoText.Nodes(members)} reached after {Milliseconds(time.GetElapsedTime(began, since))} ms");
        return await MoreMessagesAsync(members, cancellationToken);
    }

    private async Task<string?> FreezeAsync(CancellationToken cancellationToken)
    {
        int[] others = [1, 2, 4, 5];
        var began = Stamp();
        await session.FreezeAsync(3, Freeze, cancellationToken);
        if (!await TogetherAsync(others, cancellationToken)) return Late("the other nodes did not form a view without n3");
        await MeasureAsync("time from the freeze until the view excluded n3", began, others, cancellationToken);
        if (!await TogetherAsync(session.Nodes, cancellationToken)) return Late("n3 did not rejoin the cluster");
        await MeasureAsync("time from the freeze until n3 rejoined", began, session.Nodes, cancellationToken);
        return await MoreMessagesAsync(session.Nodes, cancellationToken);
    }

    private async Task<string?> LossAsync(CancellationToken cancellationToken)
    {
        await session.SetFaultsAsync(FaultPlan.None with { Loss = LossShare }, cancellationToken);
        var failure = await MoreMessagesAsync(session.Nodes, cancellationToken);
        await session.SetFaultsAsync(FaultPlan.None, cancellationToken);
        if (failure is not null) return failure;
        return await TogetherAsync(session.Nodes, cancellationToken) ? null : Late("after the packet loss, the five nodes did not form one view");
    }

    private async Task<string?> StopAsync(CancellationToken cancellationToken)
    {
        session.Pump(0);
        var (order, surprises) = await session.ReadAsync(
            picture => (picture.Order.Components() is [var component, ..] ? DemoText.Order(component, picture.Order) : "message order: no messages delivered", picture.Surprises.ToList()),
            cancellationToken);
        await session.NoteAsync($"     {order}");
        var codes = await session.StopAllAsync();
        var confirmed = await session.ReadAsync(picture => picture.Order.Confirmed, cancellationToken);
        await session.NoteAsync($"     {DemoText.Count(confirmed)} messages compared between nodes in total");
        var differences = await session.ReadAsync(picture => picture.Order.Differences.ToList(), cancellationToken);
        if (differences.Count > 0) return $"message order differs between nodes: {differences[0]}";
        if (surprises.Count > 0) return surprises[0];
        var bad = codes.Where(code => code.Value != 0).Select(code => $"n{code.Key} exited with exit code {code.Value}").ToList();
        return bad.Count == 0 && codes.Count == session.Nodes.Count ? null : string.Join(", ", bad.DefaultIfEmpty("not all nodes were running"));
    }

    private Task<bool> TogetherAsync(IReadOnlyList<int> nodes, CancellationToken cancellationToken) => session.WaitAsync(
        picture => picture.IsOneView(nodes) && nodes.All(node => picture[node].Status is { Quorate: true }), StepLimit, cancellationToken);

    // Waits until these nodes share a view and each has delivered more messages in the same order. Returns the failure text on timeout, otherwise null.
    private async Task<string?> MoreMessagesAsync(IReadOnlyList<int> nodes, CancellationToken cancellationToken)
    {
        var before = await session.ReadAsync(picture => nodes.ToDictionary(node => node, node => picture[node].Delivered), cancellationToken);
        string order = "";
        var more = await session.WaitAsync(
            picture =>
            {
                if (picture.Order.DifferenceCount > 0) throw new OrderDiffersException(picture.Order.Differences[0]);
                var component = picture.Order.Components().FirstOrDefault(candidate => candidate.Nodes.SequenceEqual(nodes) && candidate.Placed == nodes.Count);
                if (component is null || component.Common == 0) return false;
                order = DemoText.Order(component, picture.Order);
                return nodes.All(node => picture[node].Delivered - before[node] >= MessagesPerStep);
            },
            StepLimit,
            cancellationToken);
        if (!more) return Late($"{DemoText.Nodes(nodes)} delivered fewer than {MessagesPerStep} new messages");
        await session.NoteAsync($"     {order}");
        return null;
    }

    private async Task MeasureAsync(string what, long began, IReadOnlyList<int> nodes, CancellationToken cancellationToken)
    {
        // Daemons on this host timestamp views with the same clock as Stopwatch, so the timestamps can be subtracted.
        var last = await session.ReadAsync(picture => nodes.Max(node => picture[node].View?.TNs ?? 0), cancellationToken);
        await session.NoteAsync($"     {what}: {Milliseconds(TimeSpan.FromMicroseconds((last - began) / 1000.0))} ms");
    }

    private async Task DescribeAsync(CancellationToken cancellationToken)
    {
        var lines = await session.ReadAsync(
            picture => picture.Nodes.Select(node =>
                $"     n{node.Id}: pid {node.ProcessId?.ToString(CultureInfo.InvariantCulture) ?? "none"}, view {node.View?.Id ?? "none"} {DemoText.Nodes(node.Members)}, " +
                $"ring {node.Status?.RingState ?? "no response"}, quorum: {node.Status?.QuorumReason ?? "no response"}").ToList(),
            cancellationToken);
        foreach (var line in lines) await session.NoteAsync(line);
    }

    private static string? SettledView(ClusterPicture picture)
    {
        var members = Largest(picture);
        return members.Count == 4 && !(members.Contains(1) && members.Contains(2)) && picture.IsOneView(members) ? picture[members[0]].View?.Id : null;
    }

    private static IReadOnlyList<int> Largest(ClusterPicture picture) =>
        picture.Order.Components() is [var component, ..] ? component.Nodes : [];

    private long Stamp() => time.GetTimestamp();

    private static string Late(string what) => $"{what} within {StepLimit.TotalSeconds.ToString(CultureInfo.InvariantCulture)} s";

    private static string Milliseconds(TimeSpan span) => span.TotalMilliseconds.ToString("0", CultureInfo.InvariantCulture);
}

/// <summary>Thrown when nodes delivered different messages at the same position in the order. Aborts the step, because waiting longer is pointless.</summary>
internal sealed class OrderDiffersException(string message) : Exception(message);
