using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Services;

/// <summary>Runs the commands of one service in its cgroup and environment, and owns their output pipes.</summary>
/// <param name="forceStop">Cancelled when the lease has expired.</param>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore holds nothing to free, and CloseOutput disposes the pipes.")]
internal sealed class ServiceCommandRunner(
    RunContext run, ChildProcesses children, IReadOnlyList<string> environment, TimeSpan queryTimeout, CancellationToken forceStop)
{
    private readonly SemaphoreSlim _queryTurn = new(1);
    private ServiceOutput? _output;

    public TimeSpan QueryTimeout { get; set; } = queryTimeout;

    /// <summary>The cgroup for the processes that the commands start, or null if cgroups are unavailable.</summary>
    public ControlGroup? Cgroup { get; } = ControlGroup.Find(run.Record.Group);

    public ResourceOutputPipe Log => Output.LogPipe;

    private ServiceOutput Output => _output ?? throw new InvalidOperationException("the output pipe has not been opened yet");

    /// <exception cref="ResourceException">The pipes cannot be created.</exception>
    public void OpenOutput() => _output ??= new ServiceOutput(run.OpenOutput());

    public void CloseOutput() => Interlocked.Exchange(ref _output, null)?.Dispose();

    /// <summary>Starts a command whose output goes to the resource's log.</summary>
    public (ProcessKey Process, Task<ExitStatus> Ended) Spawn(IReadOnlyList<string> command) =>
        children.Start(new SpawnRequest(command, "/", environment, Log.Path, Cgroup));

    /// <summary>
    /// Runs a query after those in progress. It is killed when the lease expires, because a hung query would delay the stop. Queries made
    /// after that are part of the stop and run normally. While the output is closed, a query has no exit status.
    /// </summary>
    public async Task<(ExitStatus? How, string Text)> QueryAsync(IReadOnlyList<string> command, CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken, forceStop.IsCancellationRequested ? default : forceStop);
        await _queryTurn.WaitAsync(cancellationToken);
        try
        {
            if (_output is not { } output) return (null, "");
            var status = await output.QueryPipe.RunAsync(
                children, new SpawnRequest(command, "/", environment, Group: Cgroup), QueryTimeout, cancellationToken: end.Token);
            cancellationToken.ThrowIfCancellationRequested();
            return status;
        }
        finally
        {
            _queryTurn.Release();
        }
    }

    /// <summary>Returns the output of a query, or null if it fails or times out.</summary>
    public async Task<string?> QueryTextAsync(IReadOnlyList<string> command, CancellationToken cancellationToken) =>
        await QueryAsync(command, cancellationToken) is ({ IsSuccess: true }, var text) ? text : null;
}
