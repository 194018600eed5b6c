using System.Collections.Concurrent;
using System.Text;
using System.Threading.Channels;
using Membership.Keeper.Output;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;
using Microsoft.Win32.SafeHandles;

namespace Membership.Keeper.Alerts;

/// <summary>Runs the programs that receive alerts, which could not work in the daemon's sandbox.</summary>
/// <remarks>
/// The events reach a program only on its standard input. In an argument or a variable, a text that looks like a reference to a secret
/// file would be replaced. Children that outlive a program are left running, because sendmail delivers in the background.
/// </remarks>
/// <param name="directory">The keeper's directory, for the output pipes.</param>
internal sealed class AlertCommandRunner(string directory, ChildProcesses children)
{
    private static readonly string[] ProgramVariables = [$"PATH={CapturedProgram.SystemPath}", "LANG=C.UTF-8"];

    /// <summary>By receiver: the last program that was killed at its time limit. One that is stuck on I/O does not exit.</summary>
    private readonly ConcurrentDictionary<string, ProcessKey> _killed = [];

    private int _runCount;

    /// <summary>Runs the program and sends the result when it exits or times out.</summary>
    public async Task HandleAsync(KeeperCommand.Alert alert, ChannelWriter<KeeperEvent> events)
    {
        string? error;
        try
        {
            // The lookup of an account and the secret files may block, which must not hold up the caller or the thread pool.
            error = await Task.Factory
                .StartNew(() => RunAsync(alert), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap();
        }
        catch (Exception failure) when (failure is ResourceException or IOException)
        {
            error = failure.Message;
        }

        events.TryWrite(new KeeperEvent.AlertResult(error));
    }

    private async Task<string?> RunAsync(KeeperCommand.Alert alert)
    {
        var program = alert.Command[0];
        if (_killed.TryGetValue(alert.Name, out var earlier) && ProcessEntry.Read(earlier.Id)?.Key == earlier)
            return $"an earlier run of {program} was killed, but has not exited (process {earlier.Id})";
        var account = new ProgramAccount(alert.User, group: null, environment: null);
        using var input = CreateInput(alert.Input);
        using var output = new CommandOutputPipe(Path.Combine(directory, $"alert-{Interlocked.Increment(ref _runCount)}.output"));
        account.GrantPipe(output.Path);
        var request = new SpawnRequest(account.Wrap(alert.Command), "/", ProgramVariables, Input: (int)input.DangerousGetHandle());
        var (timeout, started) = (TimeSpan.FromMilliseconds(alert.TimeoutMs), default(ProcessKey));
        var (status, text) = await output.RunAsync(children, request, timeout, process => started = process);
        if (status is { IsSuccess: true }) return null;
        if (status is null) _killed[alert.Name] = started;
        var outcome = status?.ToString() ?? $"did not finish within {timeout.TotalSeconds} s and was killed";
        var scanner = new SecretScanner(RunSecrets.Read(string.Join(' ', alert.Command)));
        var lastLine = scanner.HideInOutput(text).TrimEnd().Split('\n')[^1].Trim();
        return lastLine.Length == 0 ? $"{program} {outcome}" : $"{program} {outcome}; last output: {ProgramOutput.Quote(lastLine)}";
    }

    /// <summary>Returns a file in memory, which needs no free disk space, and which a program need not read to its end.</summary>
    private static SafeFileHandle CreateInput(string text)
    {
        var file = new SafeFileHandle(FileCalls.CreateMemoryFile("alert", FileCalls.MemoryFileCloseOnExec), ownsHandle: true);
        if (file.IsInvalid) throw new ResourceException($"cannot create the program's input: {Libc.Describe(Libc.Errno)}");
        RandomAccess.Write(file, Encoding.UTF8.GetBytes(text), fileOffset: 0);
        return file;
    }
}
