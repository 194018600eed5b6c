using System.Diagnostics;
using System.Globalization;
using Membership.Keeper.Processes;
using Membership.Keeper.Systemd;
using Membership.Linux;
using Membership.Namespaces;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests;

/// <summary>Tests that the keeper does not block systemd, and notices when something else has.</summary>
public class ServiceManagerTests
{
    [Fact]
    public void Manager_is_silent_after_a_minute_of_unanswered_queries_and_until_its_next_answer()
    {
        var time = new FakeTimeProvider();
        var silence = new ManagerSilence(time);
        bool Ask(int seconds, bool isAnswered)
        {
            var askedAt = time.GetTimestamp();
            time.Advance(TimeSpan.FromSeconds(seconds));
            silence.Record(askedAt, isAnswered);
            return silence.IsSilent;
        }

        Assert.False(Ask(50, isAnswered: false));
        Assert.False(Ask(1, isAnswered: true));
        Assert.False(Ask(59, isAnswered: false));
        Assert.True(Ask(1, isAnswered: false));
        Assert.False(Ask(1, isAnswered: true));
    }

    [Fact]
    public async Task Pause_spares_a_child_of_systemd_that_has_not_called_exec()
    {
        // The subshell is a fork that has its parent's name. It prints its PID, and answers one line.
        const string Script = """printf systemd >/proc/self/comm; (read id _ </proc/self/stat; echo $id; read line; echo "$line"); :""";
        // Never null: Process.Start throws on failure.
        using var manager = Process.Start(
            new ProcessStartInfo("sh", ["-c", Script]) { RedirectStandardInput = true, RedirectStandardOutput = true })!;
        try
        {
            var child = int.Parse(await manager.StandardOutput.ReadLineAsync() ?? "", CultureInfo.InvariantCulture);

            ProcessFamily.Pause(from id in (int[])[child, manager.Id] select Assert.NotNull(ProcessEntry.Read(id)).Key);

            await Eventually.HoldsAsync(
                "the parent stop", () => File.ReadAllText($"/proc/{manager.Id}/status").Contains("State:\tT", StringComparison.Ordinal));
            await manager.StandardInput.WriteLineAsync("running");
            Assert.Equal("running", await manager.StandardOutput.ReadLineAsync().WaitAsync(TimeSpan.FromSeconds(20)));
        }
        finally
        {
            manager.Kill(entireProcessTree: true);
        }
    }
}
