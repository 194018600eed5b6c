using System.Diagnostics;
using Membership.Namespaces;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Differential;

/// <summary>One pair that runs another product, and one that runs the unedited import of its files.</summary>
internal sealed class Comparison(ITestOutputHelper output) : IDisposable
{
    /// <summary>A state counts as final when it has lasted longer than any detection and failover of these configurations.</summary>
    private static readonly TimeSpan FinalAfter = TimeSpan.FromSeconds(9);

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private string _unit = "";

    public ObservedPair Original { get; } = new(line => output.WriteLine($"original: {line}"));

    public ObservedPair Import { get; } = new(line => output.WriteLine($"import: {line}"));

    /// <summary>Starts both pairs, and returns the notes of the import.</summary>
    /// <param name="unit">The original's systemd unit.</param>
    /// <param name="getFiles">Returns the path and the text of each of the original's files on a host.</param>
    /// <param name="getSource">Returns the argument for the import, given a folder with a copy of a host's root.</param>
    public async Task<string> StartAsync(
        string unit, Func<string, (string Path, string Text)[]> getFiles, Func<string, string> getSource)
    {
        _unit = unit;
        foreach (var host in Original.Lab.Names)
        {
            foreach (var (path, text) in getFiles(host))
            {
                Original.Lab.WriteFile(host, path, text);
                Import.Lab.WriteFile("n1", $"/srv/{host}{path}", text);
                Original.Lab.Run(host, $"chmod 600 {path}");
                Import.Lab.Run("n1", $"chmod 600 /srv/{host}{path}");
            }
        }

        var notes = Import.Lab.Run("n1", $"""
            mbr config import {getSource("/srv/n1")} {getSource("/srv/n2")} --nodes n1=10.0.0.1,n2=10.0.0.2 --out /etc/membership 2>&1 |
                tr -s ' \n' ' '
            scp -p /etc/membership/* n2:/etc/membership/
            """);
        await CompareAsync("start", "n1", pair =>
        {
            foreach (var host in pair.Lab.Names) pair.Lab.Run(host, $"systemctl enable --now {(pair == Import ? "membershipd" : unit)}");
            WaitUntilJoined(pair, "n2");
        });
        return notes;
    }

    public void Reboot(ObservedPair pair, string host)
    {
        pair.Lab.Reboot(host);
        WaitUntilJoined(pair, host);
    }

    public void PowerOn(ObservedPair pair, string host)
    {
        pair.Lab.PowerOn(host);
        WaitUntilJoined(pair, host);
    }

    /// <summary>Waits until a host that has booted takes part.</summary>
    private void WaitUntilJoined(ObservedPair pair, string host)
    {
        var test = pair == Import ? """grep -qF '"quorate":true,"votes":2,' <<<"$(mbr quorum status --json | jq -c .)" """
            : _unit == "heartbeat" ? "cl_status nodestatus n1 | grep active && cl_status nodestatus n2 | grep active"
            : $"systemctl is-active {_unit}";
        pair.Lab.Run(host, $"until {test}; do ((SECONDS < 120)); sleep 0.5; done");
    }

    /// <summary>Causes an event in both pairs, and waits until they have come to rest in the same state.</summary>
    /// <param name="server">The host that the original must end up serving from, so that the comparison is not vacuous.</param>
    public async Task CompareAsync(string name, string server, Action<ObservedPair> cause)
    {
        await Task.WhenAll(Task.Run(() => cause(Original)), Task.Run(() => cause(Import)));
        var (unchanged, last) = (Stopwatch.StartNew(), (Original: "", Import: ""));
        await Eventually.HoldsAsync($"the same state after: {name}", Limit, IsAlike, () => $"{last.Original}\n{last.Import}");
        output.WriteLine($"==== {name}: {last.Import}");
        Original.ForgetTransitions();
        Import.ForgetTransitions();

        bool IsAlike()
        {
            var current = (Describe(Original), Describe(Import));
            if (current != last) unchanged.Restart();
            last = current;
            return last.Original == last.Import && last.Original.StartsWith($"served by [{server}]", StringComparison.Ordinal)
                && unchanged.Elapsed >= FinalAfter;
        }

        static string Describe(ObservedPair pair) => $"{pair.DescribeService()}, scripts: {pair.DescribeTransitions()}";
    }

    /// <summary>Causes an event in both pairs, and waits until the same host serves the client in each.</summary>
    public async Task CompareServerAsync(string name, string server, Action<ObservedPair> cause)
    {
        await Task.WhenAll(Task.Run(() => cause(Original)), Task.Run(() => cause(Import)));
        foreach (var pair in (ObservedPair[])[Original, Import]) await WaitForServerAsync(pair, name, server);
    }

    public static Task WaitForServerAsync(ObservedPair pair, string name, string server) => Eventually.HoldsAsync(
        $"{server} serves after: {name}", Limit,
        () => pair.DescribeService().StartsWith($"served by [{server}]", StringComparison.Ordinal), pair.DescribeService);

    public void Dispose()
    {
        try
        {
            Original.Dispose();
        }
        finally
        {
            Import.Dispose();
        }
    }
}
