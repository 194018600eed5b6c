using System.Globalization;

namespace Membership.Cli.Demo;

/// <summary>The failover demo. Injects typical failures into three nodes while the service receives 100 requests per second, and checks that the service recovers and never runs on two nodes at once.</summary>
internal sealed class FailoverScript(DemoSession session, TimeProvider time)
{
    /// <summary>The number of nodes that the script needs.</summary>
    public const int Nodes = 3;

    /// <summary>The timeout for each wait in a step. It is generous to allow for busy hosts. The actual downtime is printed.</summary>
    private static readonly TimeSpan StepLimit = TimeSpan.FromSeconds(20);

    /// <summary>How long the active node is frozen. This is longer than the other nodes need for a failover.</summary>
    private static readonly TimeSpan Freeze = TimeSpan.FromSeconds(4);

    /// <summary>How long to keep sending requests after each step (50 requests), so that a second running instance would be detected.</summary>
    private static readonly TimeSpan Listen = TimeSpan.FromMilliseconds(500);

    /// <summary>Runs all steps in order. Returns false at the first step that fails.</summary>
    public async Task<bool> RunAsync(CancellationToken cancellationToken)
    {
        (string Title, string Promise, Func<CancellationToken, Task<string?>> Act)[] steps =
        [
            ("start the cluster", "Three daemons start. The service must respond from exactly one node, the active node.", StartAsync),
            ("kill the active node's daemon", "After SIGKILL, the service must stop on that node automatically and fail over to another node.", KillAsync),
            ("restart the killed daemon", "The node must rejoin. The service must stay where it is, with no failed requests.", RestartAsync),
            ("freeze the active node's daemon", "The service must fail over. When the frozen node resumes, it must not serve requests.", FreezeAsync),
            ("isolate the active node", "A network partition hides the failover from this node. It must stop the service before another node starts it.", CutAsync),
            ("power off a passive node", "Clients of the service must not be affected: no request may fail.", PowerOffAsync),
            ("move the service", "An operator moves the service to another node.", MoveAsync),
            ("stop the active node's daemon", "A graceful shutdown, as with mbr node stop. The service must move before the node leaves.", StopAsync),
        ];
        for (var number = 1; number <= steps.Length; number++)
        {
            var (title, promise, act) = steps[number - 1];
            await session.NoteAsync($"== {number}/{steps.Length} {title}: {promise}");
            await session.BeginCountAsync();
            var failure = await act(cancellationToken);
            await Task.Delay(Listen, time, cancellationToken);
            var count = await session.ReadAsync(picture => picture.Answers.Count, cancellationToken);
            if (count.Stale > 0) failure = $"split brain: two nodes served requests at the same time{(failure is null ? "" : $", and {failure}")}";
            await session.EndStepAsync(title, failure, count);
            if (failure is null) continue;
            await DescribeAsync(cancellationToken);
            return false;
        }

        return true;
    }

    private async Task<string?> StartAsync(CancellationToken cancellationToken)
    {
        await session.StartAsync(session.Nodes);
        return await TogetherAsync(cancellationToken) ?? await AnsweredElsewhereAsync(0, cancellationToken);
    }

    private async Task<string?> KillAsync(CancellationToken cancellationToken)
    {
        var owner = await OwnerAsync(cancellationToken);
        await session.KillAsync(owner);
        return await AnsweredElsewhereAsync(owner, cancellationToken);
    }

    private async Task<string?> RestartAsync(CancellationToken cancellationToken)
    {
        var owner = await OwnerAsync(cancellationToken);
        await session.StartAsync(session.Nodes.Where(node => !session.IsRunning(node)));
        return await TogetherAsync(cancellationToken) ?? await UndisturbedAsync(owner, cancellationToken);
    }

    private async Task<string?> FreezeAsync(CancellationToken cancellationToken)
    {
        var owner = await OwnerAsync(cancellationToken);
        var began = time.GetTimestamp();
        await session.FreezeAsync(owner, Freeze, cancellationToken);
        if (await AnsweredElsewhereAsync(owner, cancellationToken) is { } failure) return failure;
        if (Freeze - time.GetElapsedTime(began) is { Ticks: > 0 } rest) await Task.Delay(rest, time, cancellationToken);
        return await TogetherAsync(cancellationToken);
    }

    private async Task<string?> CutAsync(CancellationToken cancellationToken)
    {
        var owner = await OwnerAsync(cancellationToken);
        await session.SetFaultsAsync(FaultPlan.None with { Minority = [owner] }, cancellationToken);
        if (await AnsweredElsewhereAsync(owner, cancellationToken) is { } failure) return failure;
        await session.SetFaultsAsync(FaultPlan.None, cancellationToken);
        return await TogetherAsync(cancellationToken);
    }

    private async Task<string?> PowerOffAsync(CancellationToken cancellationToken)
    {
        var owner = await OwnerAsync(cancellationToken);
        var idle = session.Nodes.Last(node => node != owner);
        await session.PowerOffAsync(idle, cancellationToken);
        int[] others = [.. session.Nodes.Where(node => node != idle)];
        if (!await session.WaitAsync(picture => IsTogether(picture, others), StepLimit, cancellationToken)) return Late($"{DemoText.Nodes(others)} did not form a view with quorum");
        await session.SetFaultsAsync(FaultPlan.None, cancellationToken);
        await session.StartAsync([idle]);
        return await TogetherAsync(cancellationToken) ?? await UndisturbedAsync(owner, cancellationToken);
    }

    private async Task<string?> MoveAsync(CancellationToken cancellationToken)
    {
        var owner = await OwnerAsync(cancellationToken);
        var target = session.Nodes.First(node => node != owner);
        await session.MoveServiceAsync(target, cancellationToken);
        return await AnsweredElsewhereAsync(owner, cancellationToken) ?? (await OwnerAsync(cancellationToken) == target ? null : $"the service did not move to n{target}");
    }

    private async Task<string?> StopAsync(CancellationToken cancellationToken)
    {
        var owner = await OwnerAsync(cancellationToken);
        var stopping = session.StopAsync(owner);
        var moved = await session.WaitAsync(picture => picture[owner].ProcessId is null || (picture.Service is { Owner: > 0 } service && service.Owner != owner), StepLimit, cancellationToken);
        var isThere = await session.ReadAsync(picture => picture[owner].ProcessId is not null, cancellationToken);
        var code = await stopping;
        if (!moved || !isThere) return $"n{owner} left the cluster before the service had moved to another node";
        return code == 0 ? await AnsweredElsewhereAsync(owner, cancellationToken) : $"n{owner} exited with exit code {code}";
    }

    /// <summary>Waits until the service responds from a node other than <paramref name="former"/> and the cluster reports it running there. Returns the failure text on timeout, otherwise null.</summary>
    private async Task<string?> AnsweredElsewhereAsync(int former, CancellationToken cancellationToken)
    {
        var answers = await session.WaitAsync(
            picture => picture.Answers.Owner is { } owner && owner.Node != former && picture.Service is { State: V1.ResourceState.Running } service && service.Owner == owner.Node,
            StepLimit,
            cancellationToken);
        return answers ? null : Late(former == 0 ? "the service did not respond" : $"the service did not fail over from n{former} to another node");
    }

    private async Task<string?> TogetherAsync(CancellationToken cancellationToken) =>
        await session.WaitAsync(picture => IsTogether(picture, session.Nodes), StepLimit, cancellationToken) ? null : Late("the three nodes did not form one view with quorum");

    private static bool IsTogether(ClusterPicture picture, IReadOnlyList<int> nodes) =>
        picture.IsOneView(nodes) && nodes.All(node => picture[node] is { Status.Quorate: true, Resources: not null });

    private async Task<string?> UndisturbedAsync(int owner, CancellationToken cancellationToken)
    {
        await Task.Delay(Listen, time, cancellationToken);
        var (now, lost) = await session.ReadAsync(picture => (picture.Answers.Owner?.Node, picture.Answers.Count.Lost), cancellationToken);
        if (now != owner) return $"the service moved unexpectedly from n{owner} to n{now}";
        return lost == 0 ? null : $"{lost} requests failed";
    }

    private async Task<int> OwnerAsync(CancellationToken cancellationToken) =>
        await session.ReadAsync(picture => picture.Answers.Owner?.Node ?? throw new InvalidOperationException("the service has no active node, although the first step waits for one"), cancellationToken);

    private async Task DescribeAsync(CancellationToken cancellationToken)
    {
        var lines = await session.ReadAsync(
            picture => picture.Nodes.Select(node =>
                $"     n{node.Id}: pid {node.ProcessId?.ToString(CultureInfo.InvariantCulture) ?? "none"}, view {DemoText.Nodes(node.Members)}, " +
                $"quorum: {node.Status?.QuorumReason ?? "no response"}, {string.Join(", ", node.Resources?.Resources.Select(DemoText.Service) ?? ["resources unknown"])}").ToList(),
            cancellationToken);
        foreach (var line in lines) await session.NoteAsync(line);
    }

    private static string Late(string what) => $"{what} within {StepLimit.TotalSeconds.ToString(CultureInfo.InvariantCulture)} s";
}
