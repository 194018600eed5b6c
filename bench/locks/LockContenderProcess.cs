using System.Diagnostics;
using System.Globalization;
using Membership.Client;

namespace Membership.Bench.Locks;

/// <summary>A client in a separate process that repeatedly acquires many locks in one atomic request.</summary>
internal sealed class LockContenderProcess : IDisposable
{
    /// <summary>The first command-line argument that makes this executable run as a contender.</summary>
    public const string CommandFlag = "--contender";

    /// <summary>The number of lock names per request, which is the maximum that one request allows.</summary>
    public const int LockCount = 1000;

    private const string ReadyMessage = "ready";

    private readonly Process _process;

    /// <summary>Starts a contender process that connects to the daemon at the given socket.</summary>
    public LockContenderProcess(string socket) =>
        // Null only with UseShellExecute.
        _process = Process.Start(new ProcessStartInfo(
            "dotnet",
            [
                typeof(LockContenderProcess).Assembly.Location, CommandFlag, socket,
            ])
        { RedirectStandardInput = true, RedirectStandardOutput = true })!;

    /// <summary>Waits until the contender has connected and is waiting for <see cref="StartAcquiring"/>.</summary>
    public async Task WaitUntilReadyAsync()
    {
        if (await _process.StandardOutput.ReadLineAsync() != ReadyMessage)
            throw new InvalidOperationException("a contending lock client failed to start; see its error output above");
    }

    /// <summary>Signals the contender to start acquiring locks.</summary>
    public void StartAcquiring() => _process.StandardInput.WriteLine();

    /// <summary>
    /// Stops the contender. Returns how many times it acquired all locks, and the error that ended it early (empty if there was none).
    /// </summary>
    public async Task<(int Times, string Trouble)> StopAsync()
    {
        _process.StandardInput.Close();
        var fields = (await _process.StandardOutput.ReadToEndAsync()).Split(' ', 2);
        await _process.WaitForExitAsync();
        return fields is [var acquisitions, var error]
            ? (int.Parse(acquisitions, CultureInfo.InvariantCulture), error.Trim())
            : (0, "the process crashed");
    }

    public void Dispose()
    {
        if (!_process.HasExited) _process.Kill();
        _process.Dispose();
    }

    /// <summary>
    /// The entry point of the contender process. Starts acquiring after one line of standard input and stops at the end of the input.
    /// </summary>
    public static async Task RunAsync(string socket)
    {
        await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = socket });
        await using (await client.Locks.AcquireAsync("connected")) { }
        Console.WriteLine(ReadyMessage);
        Console.ReadLine();
        using var stop = new CancellationTokenSource();
        var end = Task.Run(() =>
        {
            Console.ReadLine();
            stop.Cancel();
        });
        var (acquisitions, error) = await AcquireRepeatedlyAsync(client, stop.Token);
        Console.WriteLine($"{acquisitions} {error}");
        await end;
    }

    private static async Task<(int Times, string Trouble)> AcquireRepeatedlyAsync(MembershipClient client, CancellationToken stop)
    {
        string[] names = [.. Enumerable.Range(0, LockCount).Select(static number => $"account {number}")];
        var acquisitions = 0;
        try
        {
            while (true)
            {
                await using var held = await client.Locks.AcquireAsync(names, stop);
                acquisitions++;
                if (held.Lost.IsCancellationRequested) return (acquisitions, "the client lost its locks");
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return (acquisitions, "");
        }
        catch (MembershipException refused)
        {
            return (acquisitions, refused.Message.ReplaceLineEndings(" "));
        }
    }
}
