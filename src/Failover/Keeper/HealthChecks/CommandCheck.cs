using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.HealthChecks;

/// <summary>Runs a program, and passes if it exits with code 0.</summary>
/// <remarks>The program runs outside the resource's cgroup, where it would count as a process of the service.</remarks>
/// <param name="resource">The resource's settings, which give the directory, the environment and the default account.</param>
/// <param name="marker">The environment variable (NAME=VALUE) that identifies the check's processes.</param>
/// <param name="openOutput">Opens the pipe for the program's output.</param>
internal sealed class CommandCheck(
    IReadOnlyList<string> command,
    ResourceCommonSettings resource,
    string marker,
    ChildProcesses children,
    Func<CommandOutputPipe> openOutput,
    TimeProvider time) : IHealthCheck
{
    /// <summary>How long a stop waits for killed checks. A check holds nothing, so one that is stuck on I/O must not block it.</summary>
    private static readonly TimeSpan KillWait = TimeSpan.FromSeconds(1);

    private readonly ProgramAccount _account = new(
        resource.Health?.User ?? resource.User, resource.Health?.Group ?? (resource.Health?.User is null ? resource.Group : null),
        resource.Environment);

    public string Target => command[0];

    public bool HasPrerequisites => File.Exists(command[0]) && _account.FindError() is null;

    public async Task<string?> RunAsync(CancellationToken cancellationToken)
    {
        var program = new SpawnRequest(_account.Wrap(command), resource.Directory, ProgramEnvironment.Build(resource.Environment, marker));
        using var output = openOutput();
        var (exitStatus, text) = await output.RunAsync(children, program, Timeout.InfiniteTimeSpan, cancellationToken: cancellationToken);
        if (exitStatus is not { } exit) throw new OperationCanceledException(cancellationToken);
        if (exit.IsSuccess) return null;
        var line = text.AsSpan().TrimEnd();
        line = line[(line.LastIndexOf('\n') + 1)..].Trim();
        return line.IsEmpty ? exit.ToString() : $"{exit}; last output: {ProgramOutput.Quote(line.ToString())}";
    }

    public async Task CleanUpAsync()
    {
        var killing = new ProcessFamily(marker, leader: null, group: null, time)
            .TerminateAsync(sendSigterm: false, static () => true, static () => { });
        killing.LogOnFailure($"killing the health check {Target}");
        await Task.WhenAny(killing, Task.Delay(KillWait, time));
    }
}
