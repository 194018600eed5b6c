using System.Diagnostics;
using Membership.Configuration;
using Membership.Daemon.Witness.Client;
using Membership.Linux;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Witness;

/// <summary>
/// Tests the witness heuristics, the health check commands that rate a node for the witness's votes. Runs real programs and checks exit
/// codes, timeouts and child processes.
/// </summary>
[Collection(NonParallelCollection.Name)]
public sealed class HeuristicsTests : IDisposable
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(30);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("membership-heuristics-");

    public void Dispose() => _directory.Delete(true);

    [Fact]
    public async Task Heuristics_pass_when_all_commands_exit_with_zero()
    {
        Assert.Null(await RunAsync(TestTimeout, ["/bin/true"], ["/bin/sh", "-c", "exit 0"]));
        Assert.Null(await RunAsync(TestTimeout));
    }

    [Theory]
    [InlineData("exit 3", "exited with code 3")]
    [InlineData("kill -9 $$", "exited with code 137")]
    public async Task First_failing_command_is_reported_with_its_exit_code(string script, string outcome)
    {
        var failed = await RunAsync(TestTimeout, ["/bin/true"], ["/bin/sh", "-c", script], ["/bin/false"]);

        Assert.Equal(($"/bin/sh -c {script}", outcome), failed);
    }

    [Fact]
    public async Task Missing_or_non_executable_program_is_reported_as_a_failure_without_throwing()
    {
        var file = Path.Combine(_directory.FullName, "plain");
        await File.WriteAllTextAsync(file, "no program");

        var missing = await RunAsync(TestTimeout, ["/no/such/program"]);
        var plain = await RunAsync(TestTimeout, [file]);

        Assert.StartsWith("cannot be started: ", missing?.Outcome, StringComparison.Ordinal);
        Assert.StartsWith("cannot be started: ", plain?.Outcome, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Command_that_times_out_is_killed_with_its_child_processes()
    {
        var (time, timeout, fifo) = (new FakeTimeProvider(), TimeSpan.FromMilliseconds(500), CreateFifo("fifo"));
        var running = HeuristicsRunner.RunAsync(
            new HeuristicsOptions([["/bin/true"], ["/bin/sh", "-c", $"exec 3> {fifo.Path}; sleep 60 & echo $$ $! >&3; wait"]], timeout),
            time, CancellationToken.None);
        using var reader = await fifo.OpenReaderAsync();
        var processes = await reader.ReadLineAsync().WaitAsync(TestTimeout);

        time.Advance(timeout - TimeSpan.FromTicks(1));
        Assert.False(running.IsCompleted);
        time.Advance(TimeSpan.FromTicks(1));
        var failed = await running.WaitAsync(TestTimeout);

        Assert.EndsWith("timed out after 500ms and was killed", failed?.Outcome, StringComparison.Ordinal);
        Assert.Equal(2, processes?.Split(' ').Length);
        Assert.Equal("", await reader.ReadToEndAsync().WaitAsync(TestTimeout));   // end of file: both processes have exited
    }

    [Fact]
    public async Task Commands_run_concurrently_and_large_output_does_not_block_them()
    {
        List<(Fifo Here, Fifo Go)> all =
            [.. Enumerable.Range(0, 8).Select(number => (CreateFifo($"here{number}"), CreateFifo($"go{number}")))];
        var running = RunAsync(TestTimeout, [.. all.Select(fifo => new[]
        {
            "/bin/sh", "-c",
            $"head -c 1000000 /dev/zero; head -c 1000000 /dev/zero >&2; echo here > {fifo.Here.Path}; read go < {fifo.Go.Path}",
        })]);

        foreach (var (here, _) in all)
        {
            using var reader = await here.OpenReaderAsync();   // all commands have started before any is allowed to finish
            Assert.Equal("here", await reader.ReadLineAsync().WaitAsync(TestTimeout));
        }
        Assert.False(running.IsCompleted);
        foreach (var (_, go) in all)
        {
            await using var writer = await go.OpenWriterAsync();
            await writer.WriteLineAsync("go");
        }

        Assert.Null(await running.WaitAsync(TestTimeout));
    }

    [Fact]
    public async Task Command_runs_with_a_minimal_environment_and_empty_stdin()
    {
        Assert.Null(await RunAsync(
            TestTimeout,
            ["/bin/sh", "-c", "test \"$LC_ALL\" = C && test -z \"$HOME$USER$DOTNET_ROOT\" && test -z \"$(cat)\" && test \"$PWD\" = /"]));
    }

    [Fact]
    public async Task Cancellation_kills_the_running_commands()
    {
        var fifo = CreateFifo("fifo");
        using var stop = new CancellationTokenSource();
        var running = HeuristicsRunner.RunAsync(
            new HeuristicsOptions([["/bin/sh", "-c", $"exec 3> {fifo.Path}; echo here >&3; exec sleep 60"]], TestTimeout),
            new FakeTimeProvider(), stop.Token);
        using var reader = await fifo.OpenReaderAsync();
        Assert.Equal("here", await reader.ReadLineAsync().WaitAsync(TestTimeout));

        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running.WaitAsync(TestTimeout));
        Assert.Equal("", await reader.ReadToEndAsync().WaitAsync(TestTimeout));   // end of file: the process has exited
    }

    /// <summary>Simulates an unresponsive disk, on which starting a program blocks in the kernel.</summary>
    [Fact]
    public async Task Program_start_that_hangs_on_disk_is_abandoned_and_not_retried_concurrently()
    {
        using var diskResponds = new ManualResetEventSlim();
        using var stop = new CancellationTokenSource();
        var (program, starts) = (new ProcessStartInfo("/bin/sleep", "60"), 0);
        bool Hang(Process process)
        {
            Interlocked.Increment(ref starts);
            diskResponds.Wait();
            return process.Start();
        }

        var first = BackgroundProcessStarter.StartProcessAsync(program, Hang, stop.Token);
        await stop.CancelAsync();
        Assert.Null(await first.WaitAsync(TestTimeout));
        Assert.Null(await BackgroundProcessStarter.StartProcessAsync(program, Hang, CancellationToken.None).WaitAsync(TestTimeout));
        Assert.Equal(1, starts);

        diskResponds.Set();
        Process? later = null;
        while (later is null)
            later = await BackgroundProcessStarter.StartProcessAsync(program, static process => process.Start(), CancellationToken.None)
                .WaitAsync(TestTimeout);
        using (later) BackgroundProcessStarter.KillProcessTree(later);
    }

    private Fifo CreateFifo(string name) => new(Path.Combine(_directory.FullName, name));

    private static Task<(string Command, string Outcome)?> RunAsync(TimeSpan timeout, params string[][] commands) =>
        HeuristicsRunner.RunAsync(new HeuristicsOptions(commands, timeout), TimeProvider.System, CancellationToken.None);
}
