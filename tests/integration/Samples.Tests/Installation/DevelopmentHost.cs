using Membership.Client;
using Membership.Grpc.Unix;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests.Installation;

/// <summary>A developer's shell with the programs on its PATH, and with a temporary directory for the development daemon.</summary>
internal sealed class DevelopmentHost : IDisposable
{
    public static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(5);

    // On a cluster node, the commands of these tests would reach the real daemon.
    public DevelopmentHost() => Socket = DevelopmentSocket.GetDiscoverablePath(_ => Folder)
        ?? throw new InvalidOperationException("these tests need a host that is not a cluster node");

    public string Folder { get; } = Directory.CreateTempSubdirectory("dev-").FullName;

    /// <summary>The default socket of the development daemon.</summary>
    public string Socket { get; }

    private string Profile => $"""
        unset MBR_SOCKET
        export XDG_STATE_HOME='{Folder}' MBR_KEEPER='{Folder}/no-keeper' DOTNET_ROOT='{ExecutablesUnderTest.DotnetRoot}'
        export PYTHONUNBUFFERED=1 PIP_NO_INDEX=1 MSBUILDDISABLENODEREUSE=1
        PATH='{Path.GetDirectoryName(ExecutablesUnderTest.DaemonPath)}:{Path.GetDirectoryName(ExecutablesUnderTest.CliPath)}':$PATH
        cd '{Folder}'

        """;

    /// <summary>Starts a daemon and waits until it serves clients.</summary>
    public async Task<DaemonProcess> StartDaemonAsync(string command = "membershipd --dev")
    {
        var daemon = DaemonProcess.StartProgram("bash", networkNamespace: null, errors: null, "-euc", $"{Profile}exec {command}");
        try
        {
            await Eventually.HoldsAsync(
                "the daemon", WaitLimit, () => !daemon.IsRunning || daemon.Log.Contains("development mode", StringComparison.Ordinal));
            Assert.True(daemon.IsRunning, daemon.Log);
            return daemon;
        }
        catch
        {
            daemon.Dispose();
            throw;
        }
    }

    public SampleProcess Start(string commands) => SampleProcess.StartCommand(Profile + commands, Folder);

    /// <summary>Runs commands, checks their exit code, and returns their standard output and error.</summary>
    public string Run(string commands, int expectedCode = 0)
    {
        var (code, output, error) = ExternalCommand.Execute("bash", WaitLimit, "-euc", Profile + commands);
        Assert.True(code == expectedCode, $"{commands}: exit {code}:\n{output}{error}");
        return (output + error).Trim();
    }

    public async Task WaitForLockWaitersAsync(string name, int count)
    {
        await using var client = MembershipClient.Create(Socket);
        await Eventually.HoldsAsync($"{count} waiters for the lock {name}", TimeSpan.FromSeconds(60), async () =>
            (await client.Locks.ListAsync(name)).Locks.Any(listed => listed.Waiting.Count == count));
    }

    public void Dispose() => Directory.Delete(Folder, recursive: true);
}
