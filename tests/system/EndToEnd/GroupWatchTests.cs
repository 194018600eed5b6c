using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests that a stalled <c>mbr group watch</c> can resume at the position where it was disconnected.</summary>
public class GroupWatchTests(ITestOutputHelper output) : ClusterTest(output)
{
    /// <summary>More messages than the connection to a stalled client can buffer, but fewer than the daemon retains.</summary>
    private const int OverflowingMessageCount = 40_000;

    private const int SmallMessageCount = 100;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Stalled_watch_is_disconnected_and_resumes_without_gaps_or_duplicates()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 2 });
        using var stopped = new MbrProcess(Node(1), "group", "watch", "g", "--json");
        await Eventually.HoldsAsync("the initial member list of the watch", WaitTimeout, () => stopped.Lines.Count == 1);
        stopped.Signal("STOP");

        var sent = Send(2, OverflowingMessageCount);
        await Eventually.HoldsAsync("the daemon disconnects the watch", WaitTimeout, () =>
            Node(1).Daemon.LogLines.Any(line => line.Text.Contains("its watch of group g", StringComparison.Ordinal)));
        sent.AddRange(Send(2, SmallMessageCount));
        stopped.Signal("CONT");
        Assert.Equal(1, await stopped.WaitForExitAsync(WaitTimeout));
        var before = stopped.Lines;
        var disconnectEvent = JsonDocument.Parse(before[^1]).RootElement;
        Assert.Equal("cut", disconnectEvent.GetProperty("event").GetString());
        Output.WriteLine($"{before.Count} lines before the disconnect, {before[^1]}");

        var resume = disconnectEvent.GetProperty("resume").GetUInt64().ToString(CultureInfo.InvariantCulture);
        // The values are passed on exactly as the disconnect event reported them.
        using var resumed = new MbrProcess(
            Node(1), "group", "watch", "g", "--json", "--after", resume, "--boot", disconnectEvent.GetProperty("boot").GetString()!);
        await Eventually.HoldsAsync(
            "the leave event of the last sender", WaitTimeout, () => MembershipChanges(before[1..^1].Concat(resumed.Lines)).Count == 4);
        var lines = before[1..^1].Concat(resumed.Lines).ToList();

        Assert.InRange(before.Count, 2, OverflowingMessageCount);
        Assert.Equal(
            sent,
            lines.Where(line => EventType(line) == "message")
                .Select(line => JsonDocument.Parse(line).RootElement.GetProperty("counter").GetUInt64()));
        Assert.Equal(["join", "leave", "join", "leave"], MembershipChanges(lines));
    }

    // Sends messages through a node and returns the message counters from its receipts.
    private List<ulong> Send(int node, int count) =>
        [
            .. ExternalCommand.Run(
                ExecutablesUnderTest.CliPath, "group", "send", "g", "--json", "--size", "16", "--count",
                count.ToString(CultureInfo.InvariantCulture), "--socket", Node(node).SocketPath)
                .Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonDocument.Parse(line).RootElement)
                .Where(line => line.GetProperty("event").GetString() == "sent").Select(line => line.GetProperty("counter").GetUInt64())];

    private static List<string> MembershipChanges(IEnumerable<string> lines) =>
        [
            .. lines.Where(line => EventType(line) == "membership")
                .Select(line => JsonDocument.Parse(line).RootElement.GetProperty("reason").GetString() ?? ""),
        ];

    private static string? EventType(string line) => JsonDocument.Parse(line).RootElement.GetProperty("event").GetString();

    /// <summary>A long-running <c>mbr</c> process whose output lines are collected.</summary>
    private sealed class MbrProcess : IDisposable
    {
        private readonly Process _process;
        private readonly List<string> _lines = [];

        public MbrProcess(ClusterNode node, params string[] arguments)
        {
            var start = new ProcessStartInfo(
                ExecutablesUnderTest.CliPath, [.. arguments, "--socket", node.SocketPath])
            { RedirectStandardOutput = true };
            _process = Process.Start(start) ?? throw new InvalidOperationException("cannot start mbr");
            _process.OutputDataReceived += (_, line) =>
            {
                if (line.Data is not { } text) return;
                lock (_lines) _lines.Add(text);
            };
            _process.BeginOutputReadLine();
        }

        public void Signal(string name) => ExternalCommand.Run("kill", $"-{name}", _process.Id.ToString(CultureInfo.InvariantCulture));

        public List<string> Lines
        {
            get
            {
                lock (_lines) return [.. _lines];
            }
        }

        public async Task<int> WaitForExitAsync(TimeSpan limit)
        {
            await _process.WaitForExitAsync().WaitAsync(limit);   // This also waits until all output has been read.
            return _process.ExitCode;
        }

        public void Dispose()
        {
            if (!_process.HasExited) _process.Kill();
            _process.Dispose();
        }
    }
}
