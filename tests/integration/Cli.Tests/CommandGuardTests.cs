using System.Globalization;
using Membership.Cli.Locks;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests the guard process that supervises the command of <c>mbr lock run</c>. The test plays the role of <c>mbr</c>. The commands leave an
/// orphan process in a separate session.
/// </summary>
[Collection(NonParallelCollection.Name)]   // The guard inherits all connections of this process, including those of other tests.
public sealed class CommandGuardTests : IDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);
    private readonly string _folder = Directory.CreateTempSubdirectory("guard").FullName;
    private readonly CommandDeadline _deadline = CommandDeadline.Create();
    private readonly CommandGuardConnection _guard = CommandGuardConnection.Start(Path.Combine(AppContext.BaseDirectory, "mbr"));

    [Fact]
    public async Task Expired_deadline_kills_the_command_and_its_descendants()
    {
        var orphan = await RunAsync("sleep 300");

        _deadline.Write(CommandDeadline.TimestampAfter(TimeSpan.FromMilliseconds(100)));

        Assert.Equal(new CommandOutcome(137, DeadlineExpired: true), await ReadOutcomeAsync());
        Assert.True(HasExited(orphan));
    }

    [Fact]
    public async Task Descendants_are_killed_when_the_lock_holder_disconnects()
    {
        var orphan = await RunAsync("sleep 300");

        _guard.Dispose();

        await Eventually.HoldsAsync("the end of the orphan process", () => HasExited(orphan));
    }

    [Fact]
    public async Task Orphan_processes_are_killed_when_the_command_exits()
    {
        var orphan = await RunAsync("exit 3");

        Assert.Equal(new CommandOutcome(3), await ReadOutcomeAsync());
        Assert.True(HasExited(orphan));
    }

    [Fact]
    public async Task Termination_request_lets_the_command_run_its_sigterm_handler()
    {
        var orphan = await RunAsync("while :; do sleep 0.01; done", before: "trap 'exit 5' TERM; ");

        _guard.RequestTermination();

        Assert.Equal(new CommandOutcome(5), await ReadOutcomeAsync());
        Assert.True(HasExited(orphan));
    }

    [RootFact("starts a command as another user")]
    [Trait("Depth", "daemons")]
    public async Task Guard_waits_for_a_command_of_another_user_that_it_cannot_signal()
    {
        var (program, startedMarker) = (Path.Combine(_folder, "mbr"), Path.Combine(_folder, "begun"));
        await File.WriteAllTextAsync(
            program, $"#!/bin/sh\nexec setpriv --bounding-set -kill '{Path.Combine(AppContext.BaseDirectory, "mbr")}' \"$@\"\n");
        File.SetUnixFileMode(program, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        File.SetUnixFileMode(_folder, File.GetUnixFileMode(_folder) | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute);
        using var guard = CommandGuardConnection.Start(program);
        _deadline.Write(CommandDeadline.TimestampAfter(WaitTimeout));
        guard.SendRequest(
            new GuardedCommandRequest(
                "orders", 7, null,
                [
                    "setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups", "/bin/sh", "-c",
                    $"mkdir {startedMarker}; sleep 1; exit 5",
                ]),
            _deadline);
        await Eventually.HoldsAsync("the start of the command", () => Directory.Exists(startedMarker));

        guard.RequestTermination();

        Assert.Equal(new CommandOutcome(5), await Task.Run(guard.ReadOutcome).WaitAsync(WaitTimeout));
    }

    public void Dispose()
    {
        _guard.Dispose();
        _deadline.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    /// <summary>Runs a command under the guard, waits until the command has started its orphan process, and returns that process.</summary>
    /// <param name="script">The shell code that the command runs after the test has identified the orphan.</param>
    /// <param name="before">The shell code that the command runs before it starts the orphan.</param>
    private async Task<ProcessKey> RunAsync(string script, string before = "")
    {
        var file = Path.Combine(_folder, "left");
        var startOrphan = $"setsid -f sh -c 'echo $$ > {file}.new; mv {file}.new {file}; exec sleep 300'; while [ ! -e {file}.known ]; "
            + $"do sleep 0.01; done";
        _deadline.Write(CommandDeadline.TimestampAfter(WaitTimeout));
        _guard.SendRequest(new GuardedCommandRequest("orders", 7, null, ["/bin/sh", "-c", $"{before}{startOrphan}; {script}"]), _deadline);
        await Eventually.HoldsAsync("the start of the orphan process", () => File.Exists(file));
        var orphan = ProcessEntry.Read(int.Parse(await File.ReadAllTextAsync(file), CultureInfo.InvariantCulture))!.Value.Key;
        await File.WriteAllTextAsync($"{file}.known", "");
        return orphan;
    }

    private Task<CommandOutcome?> ReadOutcomeAsync() => Task.Run(_guard.ReadOutcome).WaitAsync(WaitTimeout);

    private static bool HasExited(ProcessKey process) =>
        ProcessEntry.Read(process.Id) is not { IsZombie: false } entry || entry.Key != process;
}
