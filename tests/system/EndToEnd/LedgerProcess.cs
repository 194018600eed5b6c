using System.Diagnostics;
using System.Globalization;
using System.Reflection;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.EndToEnd;

/// <summary>A process of the Ledger sample that is connected to one node. Tests can freeze it, or kill and restart it.</summary>
internal sealed class LedgerProcess : IDisposable
{
    private static readonly string ExecutablePath = Path.Combine(
        ExecutablesUnderTest.RepositoryRoot, "samples", "Ledger", "bin",
        typeof(LedgerProcess).Assembly
            .GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(static one => one.Key == "Configuration").Value!,
        "net10.0", "Ledger.dll");

    private readonly string _socket;
    private readonly string _file;
    private readonly List<long> _acknowledgedBalances = [];
    private Process _process;

    public LedgerProcess(string socket, string file)
    {
        (_socket, _file) = (socket, file);
        _process = Start();
    }

    /// <summary>The balances that the process has reported as written to the ledger.</summary>
    public IReadOnlyList<long> AcknowledgedBalances
    {
        get
        {
            lock (_acknowledgedBalances) return [.. _acknowledgedBalances];
        }
    }

    /// <summary>
    /// True if the process has exited by itself, because its daemon was unavailable for longer than its reconnect timeout.
    /// </summary>
    public bool HasExited => _process.HasExited;

    public async Task FreezeAsync(TimeSpan time)
    {
        LinuxSystemCalls.Signal(_process.Id, LinuxSystemCalls.SignalStop);
        await Task.Delay(time);
        LinuxSystemCalls.Signal(_process.Id, LinuxSystemCalls.SignalContinue);
    }

    public void Restart()
    {
        Dispose();
        _process = Start();
    }

    public void Dispose()
    {
        if (!_process.HasExited) _process.Kill();
        _process.WaitForExit();   // This also waits until all output has been read.
        _process.Dispose();
    }

    private Process Start()
    {
        var process = new Process
        {
            StartInfo = new ProcessStartInfo("dotnet", [ExecutablePath, _file])
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                Environment = { [MembershipClientOptions.EndpointVariable] = $"unix://{_socket}" },
            },
        };
        process.OutputDataReceived += (_, line) => RecordBalance(line.Data);
        process.ErrorDataReceived += static (_, _) => { };   // The sample may exit with an exception while its daemon is down.
        process.Start();
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return process;
    }

    private void RecordBalance(string? line)
    {
        if (line?.Split(' ') is not ["balance", var balance]) return;
        lock (_acknowledgedBalances) _acknowledgedBalances.Add(long.Parse(balance, CultureInfo.InvariantCulture));
    }
}
