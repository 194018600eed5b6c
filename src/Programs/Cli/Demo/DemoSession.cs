using System.Net;
using System.Threading.Channels;
using Membership.Client;

namespace Membership.Cli.Demo;

/// <summary>A running demo: its nodes, the event loop that owns the cluster state, and the operations on the nodes.</summary>
/// <remarks>Only one driver at a time may call the operations: either the keyboard handler or a script.</remarks>
internal sealed class DemoSession : IAsyncDisposable
{
    /// <summary>The default message rate of all nodes combined, in messages per second.</summary>
    public const double DefaultMessageRate = 400;

    private const int EventsMax = 16_384;
    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The time that daemons get to stop during cleanup. It is short so that Ctrl-C ends the demo promptly.</summary>
    private static readonly TimeSpan CleanupTimeout = TimeSpan.FromSeconds(1);

    private readonly DemoEnvironment _environment;
    private readonly DemoClusterState _state;
    private readonly IDemoOutput _output;
    private readonly Channel<DemoEvent> _events;
    private readonly List<ConditionWaiter> _waiters = []; // Used only by the event loop.
    private readonly DemoDaemonRunner?[] _runners;     // Used only by the driver.
    private readonly List<Task> _freezes = [];   // Used only by the driver.
    private readonly CancellationTokenSource _shutdown = new();
    private readonly CancellationTokenSource _outputFailed = new();
    private readonly Task _loop;
    private readonly Task _ticks;
    private readonly Task _serviceRequests;

    /// <summary>
    /// Creates a demo with all nodes stopped and takes ownership of <paramref name="folder"/>. <paramref name="service"/> is the demo
    /// service's address, or null if there is no service.
    /// </summary>
    public DemoSession(
        int nodes, string program, DemoFolder folder, IDemoOutput output, TimeProvider time, int seed, IPEndPoint? service = null)
    {
        _events = Channel.CreateBounded<DemoEvent>(
            new BoundedChannelOptions(EventsMax) { SingleReader = true, FullMode = BoundedChannelFullMode.Wait });
        _environment = new DemoEnvironment(nodes, program, folder, new ChildProcessLauncher(), _events.Writer, time, service, seed);
        _state = new DemoClusterState(nodes, time, service);
        _output = output;
        _runners = new DemoDaemonRunner?[nodes + 1];
        _loop = RunEventLoopAsync();
        _ticks = TickAsync(_shutdown.Token);
        _serviceRequests = service is null
            ? Task.CompletedTask
            : new DemoServiceClient(service, _events.Writer, time).RunAsync(_shutdown.Token);
    }

    /// <summary>All node ids in ascending order.</summary>
    public IReadOnlyList<int> Nodes => [.. Enumerable.Range(1, _environment.Nodes)];

    /// <summary>The directory that holds the logs and sockets.</summary>
    public DemoFolder Folder => _environment.Folder;

    /// <summary>The currently injected faults.</summary>
    public FaultPlan Faults => _environment.Faults;

    /// <summary>Cancelled when writing the output fails. <see cref="OutputError"/> holds the cause.</summary>
    public CancellationToken OutputFailed => _outputFailed.Token;

    /// <summary>The error that occurred while writing the output, or null.</summary>
    public IOException? OutputError { get; private set; }

    /// <summary>Returns true if the node's daemon is running.</summary>
    public bool IsNodeRunning(int node) => _runners[node] is { HasExited: false };

    /// <summary>Sets the message rate of all nodes combined, in messages per second. 0 stops sending.</summary>
    public void SetMessageRate(double rate) => _environment.MessageRate = rate;

    /// <summary>Starts the daemons of the given nodes.</summary>
    public async Task StartNodesAsync(IEnumerable<int> nodes)
    {
        foreach (var node in nodes)
        {
            if (_runners[node] is { } former) await former.DisposeAsync();
            _runners[node] = await DemoDaemonRunner.StartAsync(node, _environment);
        }
    }

    /// <summary>Kills a node's daemon with SIGKILL.</summary>
    public async Task KillNodeAsync(int node)
    {
        _runners[node]?.Kill();
        await LogAsync($"n{node}: killed with SIGKILL");
    }

    /// <summary>
    /// Simulates a power failure: isolates the node so that its peers get no notice, then kills its daemon, keeper and resources.
    /// </summary>
    public async Task PowerOffNodeAsync(int node, CancellationToken cancellationToken)
    {
        await SetFaultsAsync(Faults with { Minority = [node] }, cancellationToken);
        await KillNodeAsync(node);
        if (_runners[node] is { } runner) await runner.WaitForExitAsync(cancellationToken);
        await KeeperProcesses.KillAllAsync(Folder.GetKeeperDirectory(node), _environment.Time);
    }

    /// <summary>Stops a node's daemon gracefully and returns its exit code.</summary>
    public async Task<int> StopNodeAsync(int node) =>
        await (_runners[node] ?? throw new InvalidOperationException($"n{node} was never started")).StopAsync(StopTimeout);

    /// <summary>Asks the cluster to move the service to a node. Node 0 lets the cluster choose the best node.</summary>
    public async Task MoveServiceAsync(int node, CancellationToken cancellationToken)
    {
        if (Nodes.Where(IsNodeRunning).Select(running => _runners[running]?.DaemonClient).FirstOrDefault(daemon => daemon is not null)
            is not { } client)
            return;
        try
        {
            await client.Resources.MoveAsync(DemoService.ResourceName, (uint)node, cancellationToken);
        }
        catch (MembershipException refused) when (!cancellationToken.IsCancellationRequested)
        {
            await LogAsync($"cannot move the service: {refused.Detail}");
        }
    }

    /// <summary>Resets the request statistics of the demo service.</summary>
    public ValueTask ResetStatisticsAsync() => _events.Writer.WriteAsync(new DemoEvent.StatisticsReset());

    /// <summary>Kills the node's daemon if it is running, otherwise starts it.</summary>
    public async Task KillOrStartNodeAsync(int node)
    {
        if (IsNodeRunning(node)) await KillNodeAsync(node);
        else await StartNodesAsync([node]);
    }

    /// <summary>Injects the faults on all running nodes and on nodes that start later.</summary>
    public async Task SetFaultsAsync(FaultPlan plan, CancellationToken cancellationToken)
    {
        _environment.Faults = plan;
        await _events.Writer.WriteAsync(new DemoEvent.FaultsChanged(plan), cancellationToken);
        await Task.WhenAll(
            Nodes.Select(node =>
                InjectFaultAsync(
                    node, daemon => daemon.Faults.SetAsync(plan.GetRulesForNode(node, _environment.Nodes), cancellationToken),
                    cancellationToken)));
    }

    /// <summary>
    /// Pauses a node's ring thread for the given duration. Does not wait for the response, which may arrive only after the node resumes.
    /// </summary>
    public async Task FreezeNodeAsync(int node, TimeSpan duration, CancellationToken cancellationToken)
    {
        await _events.Writer.WriteAsync(new DemoEvent.NodeFrozen(node, duration), cancellationToken);
        if (_freezes.Find(freeze => freeze.IsFaulted) is { } failed) await failed;
        _freezes.RemoveAll(freeze => freeze.IsCompletedSuccessfully || freeze.IsCanceled);
        _freezes.Add(InjectFaultAsync(node, daemon => daemon.Faults.FreezeAsync(duration, cancellationToken), cancellationToken));
    }

    /// <summary>Stops all daemons gracefully and returns their exit codes by node id.</summary>
    public async Task<IReadOnlyDictionary<int, int>> StopAllAsync() => await StopAllAsync(StopTimeout);

    /// <summary>Shows a line of text to the user.</summary>
    public ValueTask LogAsync(string text) => _events.Writer.WriteAsync(new DemoEvent.Note(text));

    /// <summary>Reports the result of a script step.</summary>
    /// <param name="id">The id of the step in the JSON output.</param>
    /// <param name="title">The title of the step.</param>
    /// <param name="failure">The reason why the step failed, or null if it passed.</param>
    /// <param name="statistics">The statistics for requests to the demo service during the step.</param>
    public ValueTask EndStepAsync(string id, string title, string? failure, RequestStatistics statistics) =>
        _events.Writer.WriteAsync(new DemoEvent.StepEnded(id, title, failure, statistics));

    /// <summary>Waits until the cluster state satisfies a condition. Returns false on timeout.</summary>
    public async Task<bool> WaitForStateAsync(Func<DemoClusterState, bool> condition, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var waiter = new ConditionWaiter(condition);
        await _events.Writer.WriteAsync(new DemoEvent.WaiterAdded(waiter), cancellationToken);
        try
        {
            await waiter.Done.Task.WaitAsync(timeout, _environment.Time, cancellationToken);
            return true;
        }
        catch (TimeoutException)
        {
            return false;
        }
        finally
        {
            waiter.Done.TrySetCanceled(CancellationToken.None); // Lets the event loop remove this waiter.
        }
    }

    /// <summary>Reads a value from the cluster state on the event loop, between two events.</summary>
    public async Task<T> ReadStateAsync<T>(Func<DemoClusterState, T> read, CancellationToken cancellationToken)
    {
        T result = default!; // The condition below assigns this before the wait completes.
        await WaitForStateAsync(
            state =>
            {
                result = read(state);
                return true;
            },
            Timeout.InfiniteTimeSpan,
            cancellationToken);
        return result;
    }

    /// <summary>Stops all daemons, with SIGKILL if they do not stop in time, and deletes the demo directory.</summary>
    public async ValueTask DisposeAsync()
    {
        await StopAllAsync(CleanupTimeout);
        foreach (var runner in _runners)
        {
            if (runner is not null) await runner.DisposeAsync();
        }

        if (_environment.Service is not null)
            await Task.WhenAll(Nodes.Select(node => KeeperProcesses.KillAllAsync(Folder.GetKeeperDirectory(node), _environment.Time)));
        await LogAsync(await ReadStateAsync(DemoText.FormatSummary, CancellationToken.None));
        // These calls were cancelled, or their daemon has exited.
        await Task.WhenAll(_freezes).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _shutdown.CancelAsync();
        await _ticks;
        await _serviceRequests;
        _events.Writer.Complete();
        await _loop;
        _environment.Launcher.Dispose();
        _environment.Folder.Dispose();
        _shutdown.Dispose();
        _outputFailed.Dispose();
    }

    private async Task<IReadOnlyDictionary<int, int>> StopAllAsync(TimeSpan timeout)
    {
        var running = Nodes.Where(IsNodeRunning).ToList();
        // Not null: every running node has a runner.
        var codes = await Task.WhenAll(running.Select(node => _runners[node]!.StopAsync(timeout)));
        return running.Zip(codes).ToDictionary(pair => pair.First, pair => pair.Second);
    }

    private async Task InjectFaultAsync(int node, Func<MembershipClient, Task> inject, CancellationToken cancellationToken)
    {
        if (_runners[node]?.DaemonClient is not { } daemon) return; // The runner applies the current faults when it connects.
        try
        {
            await inject(daemon);
        }
        catch (MembershipException error) when (!cancellationToken.IsCancellationRequested)
        {
            await LogAsync($"n{node}: fault injection failed: {error.Detail}");
        }
    }

    private async Task RunEventLoopAsync()
    {
        while (await _events.Reader.WaitToReadAsync())
        {
            while (_events.Reader.TryRead(out var demoEvent))
            {
                if (demoEvent is DemoEvent.WaiterAdded added) _waiters.Add(added.Waiter);
                else if (_state.Apply(demoEvent) is { } line) WriteOutput(output => output.WriteEvent(_state.Elapsed, line, demoEvent));
            }

            _waiters.RemoveAll(waiter => waiter.TryComplete(_state));
            WriteOutput(output => output.Refresh(_state));
        }
    }

    // After an output error the event loop continues without output, until the driver ends the demo and stops the daemons.
    private void WriteOutput(Action<IDemoOutput> write)
    {
        if (OutputError is not null) return;
        try
        {
            write(_output);
        }
        catch (IOException error)
        {
            OutputError = error;
            _outputFailed.Cancel();
        }
    }

    private async Task TickAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            // Cancellation ends the loop.
            await Task.Delay(TickInterval, _environment.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await _events.Writer.WriteAsync(new DemoEvent.Tick(), CancellationToken.None);
        }
    }
}

/// <summary>A pending wait for a condition on the demo's cluster state.</summary>
internal sealed class ConditionWaiter(Func<DemoClusterState, bool> condition)
{
    /// <summary>Completes when the condition holds. Cancelled when the caller stops waiting.</summary>
    public TaskCompletionSource Done { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Evaluates the condition. Returns true if this waiter is finished and can be removed.</summary>
    public bool TryComplete(DemoClusterState state)
    {
        if (Done.Task.IsCompleted) return true;
        try
        {
            return condition(state) && Done.TrySetResult();
        }
        catch (Exception error)
        {
            return Done.TrySetException(error); // An exception from the condition belongs to the waiting caller, not to the event loop.
        }
    }
}
