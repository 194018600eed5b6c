using System.Diagnostics;
using System.Globalization;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.Bench.Groups;

/// <summary>The size of a workload in which clients keep joining and leaving groups.</summary>
/// <param name="Groups">The number of groups.</param>
/// <param name="Clients">The number of client sessions that join and leave groups, spread across the nodes.</param>
/// <param name="Time">The duration of the run.</param>
/// <param name="Seed">The seed for all random choices.</param>
internal sealed record ChurnOptions(int Groups, int Clients, TimeSpan Time, int Seed)
{
    /// <summary>The maximum number of groups that one client is a member of at a time.</summary>
    public int GroupsPerClientMax { get; init; } = 50;
}

/// <summary>The result of one run of the group churn workload.</summary>
/// <param name="Joins">The number of completed joins.</param>
/// <param name="Leaves">The number of completed leaves.</param>
/// <param name="Messages">The number of messages that were sent and ordered.</param>
/// <param name="Duration">The duration of the run.</param>
/// <param name="Ledger">The events that the group members received.</param>
/// <param name="InconclusiveReason">
/// The reason why the run is inconclusive (a view change or a disconnected client), or null if the run is valid.
/// </param>
internal sealed record ChurnResult(
    long Joins, long Leaves, long Messages, TimeSpan Duration, GroupEventOrderChecker Ledger, string? InconclusiveReason);

/// <summary>
/// A workload in which clients join and leave groups at random and occasionally send. One observer per node is a member of all groups for
/// the whole run.
/// </summary>
/// <remarks>
/// The observers keep each group alive, so that all nodes number its membership changes identically. They receive every event, and so are
/// the reference for the other clients.
/// </remarks>
/// <param name="createClient">Creates a client for a node. Nodes are numbered from 1.</param>
/// <param name="nodes">The number of nodes.</param>
/// <param name="options">The size of the workload.</param>
internal sealed class GroupChurnWorkload(Func<int, MembershipClient> createClient, int nodes, ChurnOptions options)
{
    private const int ConcurrentJoinsMax = 32;
    private const int SendsOneIn = 4;
    private static readonly TimeSpan ConvergenceTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ComparePollInterval = TimeSpan.FromMilliseconds(10);

    private readonly GroupEventOrderChecker _orderChecker = new();
    private long _joinCount;
    private long _leaveCount;
    private long _messageCount;
    private string? _view;
    private string? _inconclusiveReason;

    /// <summary>
    /// Creates the workload for a cluster. The clients have long timeouts and do not reconnect, so a lost daemon connection ends the run.
    /// </summary>
    public static GroupChurnWorkload ForCluster(LoopbackCluster cluster, int nodes, ChurnOptions options) => new(
        node => MembershipClient.Create(new MembershipClientOptions
        {
            Endpoint = cluster.GetSocketPath(node),
            ConnectFor = TimeSpan.FromSeconds(30),
            CallTimeout = TimeSpan.FromSeconds(30),
            ReconnectFor = TimeSpan.Zero,
        }), nodes, options);

    /// <summary>
    /// Runs the workload once. A view change or a daemon failure does not throw, but is reported in
    /// <see cref="ChurnResult.InconclusiveReason"/>.
    /// </summary>
    public async Task<ChurnResult> RunAsync()
    {
        var observers = Enumerable.Range(1, nodes).Select(node => new GroupObserverClient(createClient(node))).ToArray();
        try
        {
            await Task.WhenAll(observers.Select(ObserveAsync));
            var from = Stopwatch.GetTimestamp();
            using (var stop = new CancellationTokenSource(options.Time))
                await Task.WhenAll(
                    Enumerable.Range(0, options.Clients).Select(number => Task.Run(() => JoinAndLeaveAsync(number, stop.Token))));
            var took = Stopwatch.GetElapsedTime(from);
            if (_inconclusiveReason is null) await CompareObserversAsync(observers);
            return new ChurnResult(_joinCount, _leaveCount, _messageCount, took, _orderChecker, _inconclusiveReason);
        }
        finally
        {
            foreach (var observer in observers) await observer.DisposeAsync();
        }
    }

    private static string FormatGroupName(int group) => string.Create(CultureInfo.InvariantCulture, $"churn-{group:d4}");

    private async Task ObserveAsync(GroupObserverClient observer)
    {
        try
        {
            await Parallel.ForAsync(
                0, options.Groups, new ParallelOptions { MaxDegreeOfParallelism = ConcurrentJoinsMax }, async (group, _) =>
                    observer.Add(FormatGroupName(group), await JoinAndReadAsync(observer.Client, FormatGroupName(group))));
        }
        catch (MembershipException failed)
        {
            MarkInconclusive($"an observer could not join: {failed.Message}");
        }
    }

    private async Task<JoinedGroup> JoinAndReadAsync(MembershipClient client, string name)
    {
        var group = await client.JoinAsync(name);
        var recorder = new MemberEventRecorder(_orderChecker, name);
        return new JoinedGroup(group, recorder, Task.Run(() => ReadAsync(group, recorder)));
    }

    private async Task ReadAsync(ProcessGroup group, MemberEventRecorder recorder)
    {
        try
        {
            await foreach (var update in group.ReadAllAsync())
            {
                if (!recorder.Record(update)) MarkInconclusive($"{group.Name}: {(update as GroupUpdate.Interrupted)?.Cause.Message}");
                else if (Interlocked.CompareExchange(ref _view, recorder.ViewId, null) is { } view && view != recorder.ViewId)
                    MarkInconclusive($"the view changed from {view} to {recorder.ViewId}");
                if (_inconclusiveReason is not null) return;
            }
        }
        catch (MembershipException ended)
        {
            MarkInconclusive($"{group.Name}: {ended.Message}");
        }
    }

    private void MarkInconclusive(string reason) => Interlocked.CompareExchange(ref _inconclusiveReason, reason, null);

    private async Task JoinAndLeaveAsync(int number, CancellationToken stop)
    {
        var joined = new List<JoinedGroup>();
        try
        {
            await using var client = createClient((number % nodes) + 1);
            await JoinAndLeaveAsync(client, joined, new Random((options.Seed * 100_003) + number), stop);
        }
        catch (MembershipException failed)
        {
            MarkInconclusive($"client {number}: {failed.Message}");
        }
        await Task.WhenAll(joined.Select(static left => left.Reading));   // The client is closed, so the readers finish.
    }

    private async Task JoinAndLeaveAsync(MembershipClient client, List<JoinedGroup> joined, Random random, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested && _inconclusiveReason is null)
        {
            if (joined.Count == options.GroupsPerClientMax || (joined.Count > 0 && random.Next(2) == 0))
            {
                var index = random.Next(joined.Count);
                await LeaveAsync(joined[index]);
                joined.RemoveAt(index);
            }
            else if (FormatGroupName(random.Next(options.Groups)) is var name && joined.TrueForAll(other => other.Group.Name != name))
            {
                joined.Add(await JoinAndReadAsync(client, name));
                Interlocked.Increment(ref _joinCount);
                if (random.Next(SendsOneIn) == 0) await SendAsync(joined[^1].Group, random);
            }
        }
        foreach (var left in joined) await LeaveAsync(left);
    }

    private async Task SendAsync(ProcessGroup group, Random random)
    {
        var payload = new byte[random.Next(1, 200)];
        random.NextBytes(payload);
        await group.SendAsync(payload);
        Interlocked.Increment(ref _messageCount);
    }

    private async Task LeaveAsync(JoinedGroup joined)
    {
        await joined.Group.DisposeAsync();
        await joined.Reading;
        Interlocked.Increment(ref _leaveCount);
    }

    /// <summary>
    /// Checks that each group has the same last event and only the observers as members on every node. Called after all other clients have
    /// left.
    /// </summary>
    private async Task CompareObserversAsync(GroupObserverClient[] observers)
    {
        using var limit = new CancellationTokenSource(ConvergenceTimeout);
        foreach (var name in Enumerable.Range(0, options.Groups).Select(FormatGroupName))
        {
            while (observers.Select(observer => observer.GetGroup(name).Recorder.LastEventId).Distinct().Count() > 1
                || observers.Any(observer => observer.GetGroup(name).Group.Members.Count != nodes))
            {
                if (limit.IsCancellationRequested)
                {
                    _orderChecker.RecordMismatch(
                        $"{name}: the observers disagree at the end of the run: "
                        + $"{string.Join(" and ", observers.Select(observer => $"{observer.GetGroup(name).Recorder.LastEventId} with {observer.GetGroup(name).Group.Members.Count} members"))}");
                    break;
                }
                await Task.Delay(ComparePollInterval, CancellationToken.None);
            }
        }
    }

    private sealed record JoinedGroup(ProcessGroup Group, MemberEventRecorder Recorder, Task Reading);

    private sealed class GroupObserverClient(MembershipClient client) : IAsyncDisposable
    {
        private readonly Dictionary<string, JoinedGroup> _joinedGroups = new(StringComparer.Ordinal);

        public MembershipClient Client => client;

        public void Add(string name, JoinedGroup joined)
        {
            lock (_joinedGroups) _joinedGroups.Add(name, joined);
        }

        public JoinedGroup GetGroup(string name)
        {
            lock (_joinedGroups) return _joinedGroups[name];
        }

        public async ValueTask DisposeAsync()
        {
            await client.DisposeAsync();
            await Task.WhenAll(_joinedGroups.Values.Select(static joined => joined.Reading));
        }
    }
}
