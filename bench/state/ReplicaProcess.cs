using System.Diagnostics;
using System.Globalization;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.Bench.State;

/// <summary>A replica of a dictionary in a process of its own.</summary>
internal sealed class ReplicaProcess(string socket, string name) : IDisposable
{
    public const string CommandFlag = "--replica";

    private readonly DaemonProcess _process =
        DaemonProcess.StartProgram("dotnet", null, null, typeof(ReplicaProcess).Assembly.Location, CommandFlag, socket, name);

    public long ResidentBytes => _process.ResidentBytes;

    /// <summary>The process's main method.</summary>
    public static async Task RunAsync(string socket, string name)
    {
        await using var client = MembershipClient.Create($"unix://{socket}");
        await client.GetStatusAsync();
        var joining = Stopwatch.StartNew();
        await using var replica = await client.ReplicateDictionaryAsync(name, ValueCodec.Bytes);
        Console.WriteLine(joining.ElapsedMilliseconds);
        await Task.Factory.StartNew(Console.ReadLine, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    /// <summary>Returns the time that the replica needed to load the state and to be listed.</summary>
    public async Task<TimeSpan> WaitUntilListedAsync()
    {
        await Eventually.HoldsAsync("the replica is listed", () => _process.LogLines.Count > 0);
        return TimeSpan.FromMilliseconds(long.Parse(_process.LogLines[0].Text, CultureInfo.InvariantCulture));
    }

    public void Dispose() => _process.Dispose();
}
