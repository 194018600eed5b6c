using System.Diagnostics;
using Medallion.Threading;

namespace Membership.Bench.Locks.Providers;

/// <summary>A process that holds one lock until it is killed or its standard input closes.</summary>
internal static class ProviderHolderProcess
{
    /// <summary>The first command-line argument that makes this executable run as the holder.</summary>
    public const string CommandFlag = "--provider-holder";

    private const string ReadyMessage = "holds";

    /// <summary>Starts the process and waits until it holds the lock.</summary>
    public static async Task<Process> StartAsync(ProviderKind kind, string socket, string name)
    {
        string[] arguments = [typeof(ProviderHolderProcess).Assembly.Location, CommandFlag, $"{kind}", socket, name];
        var start = new ProcessStartInfo("dotnet", arguments) { RedirectStandardInput = true, RedirectStandardOutput = true };
        var holder = Process.Start(start)!;   // Null only with UseShellExecute.
        return await holder.StandardOutput.ReadLineAsync() == ReadyMessage
            ? holder
            : throw new InvalidOperationException("the lock holder failed to start; see its error output above");
    }

    /// <summary>The entry point of the process.</summary>
    public static async Task RunAsync(ProviderKind kind, string socket, string name)
    {
        await using var client = ProviderClient.Connect(kind, socket);
        await using var handle = await client.Provider.AcquireLockAsync(name);
        Console.WriteLine(ReadyMessage);
        await Console.OpenStandardInput().CopyToAsync(Stream.Null);
    }
}
