using System.Diagnostics;
using System.Globalization;
using System.Reflection;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.EndToEnd;

/// <summary>The sample Ledger at one node: started again when it was killed.</summary>
internal sealed class LedgerProgram : IDisposable
{
    private static readonly string Program = Path.Combine(
        DaemonProgram.RepositoryRoot, "samples", "Ledger", "bin", typeof(LedgerProgram).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(static one => one.Key == "Configuration").Value!, "net10.0", "Ledger.dll");

    private readonly string _socket;
    private readonly string _file;
    private readonly List<long> _acknowledged = [];
    private Process _process;

    public LedgerProgram(string socket, string file)
    {
        (_socket, _file) = (socket, file);
        _process = Start();
    }

    /// <summary>Balances that it was told are in the ledger.</summary>
    public IReadOnlyList<long> Acknowledged
    {
        get
        {
            lock (_acknowledged) return [.. _acknowledged];
        }
    }

    /// <summary>It ended by itself: its daemon was away for longer than it waits.</summary>
    public bool HasEnded => _process.HasExited;

    public async Task FreezeAsync(TimeSpan time)
    {
        Native.Signal(_process.Id, Native.SignalStop);
        await Task.Delay(time);
        Native.Signal(_process.Id, Native.SignalContinue);
    }

    public void Restart()
    {
        Dispose();
        _process = Start();
    }

    public void Dispose()
    {
        if (!_process.HasExited) _process.Kill();
        _process.WaitForExit();   // and until all that it wrote is read
        _process.Dispose();
    }

    private Process Start()
    {
        var process = new Process
        {
            StartInfo = new ProcessStartInfo("dotnet", [Program, _file]) { RedirectStandardOutput = true, RedirectStandardError = true, Environment = { [MembershipClientOptions.EndpointVariable] = $"unix://{_socket}" } },
        };
        process.OutputDataReceived += (_, line) => Keep(line.Data);
        process.ErrorDataReceived += static (_, _) => { };   // it may end with an exception while its daemon is away
        process.Start();
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return process;
    }

    private void Keep(string? line)
    {
        if (line?.Split(' ') is not ["balance", var balance]) return;
        lock (_acknowledged) _acknowledged.Add(long.Parse(balance, CultureInfo.InvariantCulture));
    }
}
