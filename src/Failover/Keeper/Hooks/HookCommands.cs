using Membership.Keeper.Output;
using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Hooks;

/// <summary>Starts the commands of one hook, and reports their failures.</summary>
/// <param name="json">The hook's settings.</param>
/// <param name="log">Writes a line about the hook to the keeper's log.</param>
internal sealed class HookCommands(string hook, string json, ChildProcesses children, HookFailures failures, Action<string> log)
{
    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public HookSettings Settings { get; } = HookSettings.Parse(json);

    public IReadOnlyList<string>? Find(HookEvent what) => what switch
    {
        HookEvent.Started => Settings.Started,
        HookEvent.Stopped => Settings.Stopped,
        _ => Settings.Faulted,
    };

    /// <summary>Forgets the hook's earlier failure. Returns the function that reports a failure of the command that begins now.</summary>
    public Action<string> Begin(HookEvent what)
    {
        var onFailure = failures.Begin(hook, what);
        var scanner = new SecretScanner(RunSecrets.Read(json));
        return failure =>
        {
            var text = scanner.HideInMessage(failure);
            log(text);
            onFailure(text);
        };
    }

    /// <summary>Starts the command, if there is one, before it returns. The task completes at its exit.</summary>
    /// <remarks>The output is discarded, so that the command and its children do not depend on a keeper that reads it.</remarks>
    public async Task RunDetachedAsync(HookEvent what)
    {
        var report = Begin(what);
        if (Find(what) is not { } command) return;
        try
        {
            if (await Spawn(command, $"MEMBERSHIP_HOOK={hook}", "/dev/null").Exited is { IsSuccess: false } status)
                report($"{command[0]} {status}");
        }
        catch (ResourceException startError)
        {
            report(startError.Message);
        }
    }

    /// <exception cref="ResourceException">The command cannot be started.</exception>
    public (ProcessKey Process, Task<ExitStatus> Exited) Spawn(IReadOnlyList<string> command, string marker, string output) =>
        children.Start(new SpawnRequest(
            new ProgramAccount(Settings.User, Settings.Group, Settings.Environment).Wrap(command), "/",
            ProgramEnvironment.Build(Settings.Environment, marker), output));
}
