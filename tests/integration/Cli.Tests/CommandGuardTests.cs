using System.Globalization;
using Membership.Cli.Locks;
using Membership.Linux;

namespace Membership.Cli.Tests;

/// <summary>Tests the guard process that supervises the command of <c>mbr lock run</c>. The test plays the role of <c>mbr</c>. The commands leave an orphan process in a separate session.</summary>
[Collection(AloneCollection.Name)]   // The guard inherits all connections of this process, including those of other tests.
public sealed class CommandGuardTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private readonly string _folder = Directory.CreateTempSubdirectory("guard").FullName;
    private readonly CommandDeadline _time = CommandDeadline.Create();
    private readonly GuardConnection _guard = GuardConnection.Start(Path.Combine(AppContext.BaseDirectory, "mbr"));

    [Fact]
    public async Task Without_new_time_all_that_a_command_has_started_is_killed()
    {
        var left = await RunAsync("sleep 300");

        _time.Write(CommandDeadline.TimestampAfter(TimeSpan.FromMilliseconds(100)));

        Assert.Equal(new CommandOutcome(137, DeadlineExpired: true), await OutcomeAsync());
        Assert.True(HasEnded(left));
    }

    [Fact]
    public async Task It_all_ends_with_the_program_that_has_the_lock()
    {
        var left = await RunAsync("sleep 300");

        _guard.Dispose();

        Assert.True(SpinWait.SpinUntil(() => HasEnded(left), Limit));
    }

    [Fact]
    public async Task What_a_command_leaves_behind_ends_with_it()
    {
        var left = await RunAsync("exit 3");

        Assert.Equal(new CommandOutcome(3), await OutcomeAsync());
        Assert.True(HasEnded(left));
    }

    [Fact]
    public async Task A_command_that_is_asked_to_end_may_tidy_up_first()
    {
        var left = await RunAsync("while :; do sleep 0.01; done", before: "trap 'exit 5' TERM; ");

        _guard.RequestTermination();

        Assert.Equal(new CommandOutcome(5), await OutcomeAsync());
        Assert.True(HasEnded(left));
    }

    [Fact]
    public async Task A_command_of_another_user_that_cannot_be_asked_is_waited_for()
    {
        if (!Environment.IsPrivilegedProcess) return;   // Only root can start a command as another user.
        var (program, begun) = (Path.Combine(_folder, "mbr"), Path.Combine(_folder, "begun"));
        await File.WriteAllTextAsync(program, $"#!/bin/sh\nexec setpriv --bounding-set -kill '{Path.Combine(AppContext.BaseDirectory, "mbr")}' \"$@\"\n");
        File.SetUnixFileMode(program, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        File.SetUnixFileMode(_folder, File.GetUnixFileMode(_folder) | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute);
        using var guard = GuardConnection.Start(program);
        _time.Write(CommandDeadline.TimestampAfter(Limit));
        guard.SendRequest(new GuardRequest("orders", 7, null, ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups", "/bin/sh", "-c", $"mkdir {begun}; sleep 1; exit 5"]), _time);
        Assert.True(SpinWait.SpinUntil(() => Directory.Exists(begun), Limit));

        guard.RequestTermination();

        Assert.Equal(new CommandOutcome(5), await Task.Run(guard.ReadOutcome).WaitAsync(Limit));
    }

    public void Dispose()
    {
        _guard.Dispose();
        _time.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    /// <summary>Runs a command under the guard, waits until the command has started its orphan process, and returns that process.</summary>
    /// <param name="script">The shell code that the command runs after the test has identified the orphan.</param>
    /// <param name="before">The shell code that the command runs before it starts the orphan.</param>
    private async Task<ProcessKey> RunAsync(string script, string before = "")
    {
        var file = Path.Combine(_folder, "left");
        var leave = $"setsid -f sh -c 'echo $$ > {file}.new; mv {file}.new {file}; exec sleep 300'; while [ ! -e {file}.known ]; do sleep 0.01; done";
        _time.Write(CommandDeadline.TimestampAfter(Limit));
        _guard.SendRequest(new GuardRequest("orders", 7, null, ["/bin/sh", "-c", $"{before}{leave}; {script}"]), _time);
        for (var until = CommandDeadline.TimestampAfter(Limit); !File.Exists(file); await Task.Delay(5)) Assert.True(CommandDeadline.TimeUntil(until) > TimeSpan.Zero, "the command did not start its orphan process");
        var left = ProcessEntry.Read(int.Parse(await File.ReadAllTextAsync(file), CultureInfo.InvariantCulture))!.Value.Key;
        await File.WriteAllTextAsync($"{file}.known", "");
        return left;
    }

    private Task<CommandOutcome?> OutcomeAsync() => Task.Run(_guard.ReadOutcome).WaitAsync(Limit);

    private static bool HasEnded(ProcessKey process) => ProcessEntry.Read(process.Id) is not { IsZombie: false } entry || entry.Key != process;
}
