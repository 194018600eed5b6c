using System.Diagnostics;
using System.Globalization;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Grpc.Tls;
using Membership.Grpc.Unix;
using Membership.Manual;
using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>
/// Tests access control with real users, certificates and network failures, and runs the commands in docs/recipes/remote-access.md as
/// written.
/// </summary>
public class RemoteAccessTests(ITestOutputHelper output) : ClusterTest(output)
{
    private const string NobodyUserId = "65534";
    private const int PermissionDeniedExitCode = 5;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [RootFact("setpriv")]
    public async Task Local_user_gets_the_role_granted_to_the_user_or_group_and_is_otherwise_denied()
    {
        await StartAsync(NamespaceClusterOptions.Wan with
        {
            NodeCount = 1,
            ExtraConfiguration = $"api: {{ roles: {{ read: [\"user:{NobodyUserId}\"], operate: [\"group:4712\"] }} }}\n",
        });
        GrantAccessToOtherUsers(Cluster.Folder);

        var named = WhoAmI(NobodyUserId, NobodyUserId);
        var grouped = WhoAmI("4711", "4711", "--groups=4712");
        var unnamed = WhoAmI("4711", "4711");
        File.WriteAllText(
            Cluster.ConfigurationPath,
            File.ReadAllText(Cluster.ConfigurationPath).Replace($"\"user:{NobodyUserId}\"", "", StringComparison.Ordinal));
        ExternalCommand.Run("kill", "-HUP", Node(1).Daemon.ProcessId.ToString(CultureInfo.InvariantCulture));
        await Eventually.HoldsAsync(
            "user 65534 has lost its role", WaitTimeout, () => WhoAmI(NobodyUserId, NobodyUserId).Code == PermissionDeniedExitCode);

        Assert.True(named.Code == 0, named.Error);
        Assert.Contains("\"role\":\"read\"", named.Output, StringComparison.Ordinal);
        Assert.Contains("\"role\":\"operate\"", grouped.Output, StringComparison.Ordinal);
        Assert.Equal(PermissionDeniedExitCode, unnamed.Code);
        Assert.Contains("requires the role read; you are uid:4711", unnamed.Error, StringComparison.Ordinal);
        Assert.Contains("audit: uid:4711", Node(1).Daemon.Log, StringComparison.Ordinal);
    }

    [RootFact("setpriv")]
    public async Task Without_configured_roles_other_users_get_permission_denied_on_the_socket()
    {
        await StartAsync(NamespaceClusterOptions.Wan with { NodeCount = 1 });
        GrantAccessToOtherUsers(Cluster.Folder);

        var closed = WhoAmI(NobodyUserId, NobodyUserId);

        Assert.Equal(PermissionDeniedExitCode, closed.Code);
        Assert.Contains("\"code\":\"MB1203\"", closed.Error, StringComparison.Ordinal);
        Assert.Contains($"cannot reach the daemon at {Node(1).SocketPath}: permission denied", closed.Error, StringComparison.Ordinal);
        Assert.Contains($"uid {NobodyUserId}", closed.Error, StringComparison.Ordinal);
    }

    [Trait("Depth", "system")]
    [RootFact("openssl ss")]
    public async Task Connection_to_an_unreachable_client_closes_within_five_seconds_but_an_idle_one_stays_open()
    {
        Prepare(NamespaceClusterOptions.Wan with
        {
            NodeCount = 1,
            ExternalHostCount = 1,
            ExtraConfiguration = "api: { tcp: \"10.98.0.0/24:7801\" }\n",
        });
        IssueCertificates("client");
        Node(1).Start();
        await Cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout);
        var tls = Path.Combine(Cluster.Folder, "tls");
        using var client = Process.Start(new ProcessStartInfo(
            "ip",
            [
                "netns", "exec", Cluster.Network.GetNamespaceName(VirtualNetwork.FirstExternalHost), "openssl", "s_client", "-tls1_3",
                "-alpn", "h2", "-quiet",
                "-CAfile", $"{tls}/ca.pem", "-cert", $"{tls}/client.pem", "-key", $"{tls}/client.key", "-connect", "10.98.0.1:7801"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
        try
        {
            await Eventually.HoldsAsync("the client is connected", WaitTimeout, () => CountEstablishedConnections() == 1);
            var idleFrom = Stopwatch.GetTimestamp();
            await Eventually.HoldsAsync(
                "eight idle seconds have passed", WaitTimeout,
                () => CountEstablishedConnections() == 1
                    ? Stopwatch.GetElapsedTime(idleFrom) >= TimeSpan.FromSeconds(8)
                    : throw new InvalidOperationException("an idle connection was closed"));

            Cluster.Network.SetAllLinksPlugged(VirtualNetwork.FirstExternalHost, plugged: false);
            var took = await Eventually.HoldsAsync("the connection is gone", WaitTimeout, () => CountEstablishedConnections() == 0);

            Assert.InRange(took.TotalSeconds, 1, 7);   // Five seconds, plus the polling and probe intervals.
        }
        finally
        {
            client.Kill(entireProcessTree: true);
        }
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Unplugged_remote_client_is_removed_from_its_group_within_five_seconds()
    {
        await AssertUnreachableClientLeavesGroupAsync(
            isBusy: false, () => Cluster.Network.SetAllLinksPlugged(VirtualNetwork.FirstExternalHost, plugged: false));
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Remote_client_whose_packets_are_dropped_under_load_leaves_its_group_within_five_seconds()
    {
        await AssertUnreachableClientLeavesGroupAsync(
            isBusy: true, () => Cluster.Network.DropPacketsFrom(1, VirtualNetwork.FirstExternalHost));
    }

    [RootFact]
    [Trait("Depth", "system")]
    public async Task Commands_in_the_security_manual_work_as_written()
    {
        // A managed node has a keeper, which the cleanup ends only in a cluster with resources.
        await StartAsync(NamespaceClusterOptions.Wan with { NodeCount = 1, ExtraConfiguration = "resources: []\n" });
        var localSocket = $"--socket {Node(1).SocketPath}";
        Run($"mbr cluster manage {localSocket}");
        await File.AppendAllTextAsync(
            Cluster.ConfigurationPath, "api:\n  tcp: \"10.98.0.0/24:7801\"\n  roles:\n    read: [\"cert:alice\"]\n");
        var shell = new StringBuilder();
        foreach (var line in ReadManualCommands())
        {
            if (line == "systemctl restart membershipd")
            {
                Run($"{shell}mbr node stop {localSocket}");
                await Eventually.HoldsAsync("the daemon has exited", WaitTimeout, () => !Node(1).IsRunning);
                Node(1).Start();
                await Cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout);
                shell.Clear();
            }
            // The node does not have the client's environment.
            else shell.AppendLine(line == "mbr config apply --yes" ? $"(unset ${{!MBR_TLS_*}}; {line} {localSocket})" : line);
        }
        var stdout = Run(shell.ToString());

        Assert.Equal(
            6, Regex.Count(stdout, "^cert:alice has the role read: api.roles.read\\[0\\] lists cert:alice$", RegexOptions.Multiline));
        Assert.Contains("yes: membership.v1.QuorumService/GetQuorum requires the role read", stdout, StringComparison.Ordinal);
        await Eventually.HoldsAsync("alice has lost her role", WaitTimeout, () =>
            Execute("mbr auth whoami --socket https://10.98.0.1:7801 --tls-ca pki2/ca.pem --tls-cert pki2/alice.pem --tls-key "
                + "pki2/alice.key").Code == PermissionDeniedExitCode);
        await Eventually.HoldsAsync("the certificate from the old CA is rejected", WaitTimeout, () =>
            Execute("mbr auth whoami --socket https://10.98.0.1:7801 --tls-ca pki2/ca.pem --tls-cert pki/alice.pem --tls-key "
                + "pki/alice.key").Error
                .StartsWith("MB1213", StringComparison.Ordinal));
        Assert.Equal(2, Node(1).DaemonProcesses.Count);   // The change of roles needed no restart.
    }

    [RootFact]
    public async Task Stopping_a_node_remotely_requires_the_operate_role()
    {
        Prepare(NamespaceClusterOptions.Wan with
        {
            NodeCount = 3,
            ExtraConfiguration = "api: { tcp: \"10.98.0.0/24:7801\", roles: { read: [\"cert:reader\"], operate: [\"cert:operator\"] } }\n",
        });
        IssueCertificates("operator", "reader");
        foreach (var node in Cluster.Nodes) node.Start();
        await Cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout);

        var denied = Execute(BuildStopCommand("n2", 2, "reader"));
        var other = Execute(BuildStopCommand("n3", 2, "operator"));
        Assert.True(Node(2).IsRunning);
        var stopped = Execute(BuildStopCommand("n2", 2, "operator"));
        Output.WriteLine($"{denied.Error}{other.Error}{stopped.Output}{stopped.Error}");

        Assert.Equal(PermissionDeniedExitCode, denied.Code);
        Assert.Contains("\"code\":\"MB1301\"", denied.Error, StringComparison.Ordinal);
        Assert.Contains(
            "AdminService/Leave requires the role operate; you are cert:reader with the role read", denied.Error, StringComparison.Ordinal);
        Assert.Equal(64, other.Code);
        Assert.Contains("belongs to n2, not to n3", other.Error, StringComparison.Ordinal);
        Assert.True(stopped.Code == 0, stopped.Error);
        Assert.Contains("\"stopped\":true", stopped.Output, StringComparison.Ordinal);
        Assert.Equal(0, await Node(2).Daemon.WaitForExitAsync(WaitTimeout));
        var view = await Cluster.WaitForViewAsync(WaitTimeout, NodesOf(1, 3));
        Assert.Equal([1U, 3U], view.Members.Select(member => member.Node));
        Assert.Contains(
            "audit: cert:operator (operate) called membership.v1.AdminService/Leave", Node(2).Daemon.Log, StringComparison.Ordinal);
        Assert.Contains(
            "audit: cert:reader (read) was denied membership.v1.AdminService/Leave", Node(2).Daemon.Log, StringComparison.Ordinal);
    }

    // Joins a local and a remote client to a group, then cuts the remote client's network while its stream is idle or busy.
    private async Task AssertUnreachableClientLeavesGroupAsync(bool isBusy, Action cut)
    {
        Prepare(NamespaceClusterOptions.Wan with
        {
            NodeCount = 1,
            ExternalHostCount = 1,
            ExtraConfiguration = "api: { tcp: \"10.98.0.0/24:7801\", roles: { app: [\"cert:client\"] } }\n",
        });
        IssueCertificates("client");
        Node(1).Start();
        await Cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout);
        using var local = UnixChannel.Open(Node(1).SocketPath);
        using var remote = OpenExternalChannel("client");
        using var staying = await JoinAsync(local);
        using var leaving = await JoinAsync(remote);
        while ((await ReadNextEventAsync(staying)).Membership?.Members.Count != 2)
        {
            // Wait until both clients have joined.
        }
        using var stop = new CancellationTokenSource();
        var reading = ReadAsync(leaving);
        var sending = isBusy ? SendAsync(staying, stop.Token) : Task.CompletedTask;

        cut();
        var from = Stopwatch.GetTimestamp();
        GroupMembership? change = null;
        while (change is not { Left.Count: 1 }) change = (await ReadNextEventAsync(staying)).Membership;
        var took = Stopwatch.GetElapsedTime(from);
        await stop.CancelAsync();
        await sending;

        Output.WriteLine($"out of the group after {took.TotalSeconds:0.00} s");
        Assert.Equal(GroupReason.ProcessDown, change.Reason);
        Assert.InRange(took.TotalSeconds, 1, 7);   // Five seconds, plus the polling and probe intervals.
        leaving.Dispose();
        await reading;
    }

    private static async Task<AsyncDuplexStreamingCall<GroupRequest, GroupResponse>> JoinAsync(GrpcChannel channel)
    {
        var call = new GroupService.GroupServiceClient(channel).Session();
        // The gRPC stream's flow control is sufficient.
        await call.RequestStream.WriteAsync(new GroupRequest { Open = new OpenSession { Name = "test", WindowBytes = uint.MaxValue } });
        await call.RequestStream.WriteAsync(new GroupRequest { Join = new JoinGroup { Handle = 1, Group = "g" } });
        return call;
    }

    private static async Task<GroupEvent> ReadNextEventAsync(AsyncDuplexStreamingCall<GroupRequest, GroupResponse> session)
    {
        while (await session.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitTimeout))
        {
            if (session.ResponseStream.Current.Events.LastOrDefault(groupEvent => groupEvent.Membership is not null) is { } change)
                return change;
        }
        throw new InvalidOperationException("the session ended");
    }

    private static async Task ReadAsync(AsyncDuplexStreamingCall<GroupRequest, GroupResponse> session)
    {
        try
        {
            while (await session.ResponseStream.MoveNext(CancellationToken.None))
            {
                // Discard the events.
            }
        }
        catch (RpcException)
        {
            // The connection was lost, as the test intends.
        }
    }

    private static async Task SendAsync(AsyncDuplexStreamingCall<GroupRequest, GroupResponse> session, CancellationToken cancellationToken)
    {
        var message = new GroupRequest
        {
            Send = new SendToGroup { Handle = 1, Payloads = { ByteString.CopyFrom(new byte[1000]) }, WithoutReceipts = true },
        };
        while (!cancellationToken.IsCancellationRequested)
        {
            await session.RequestStream.WriteAsync(message, CancellationToken.None);
            await Task.Delay(5, CancellationToken.None);
        }
    }

    // Connects from the external host, by opening the socket in that host's namespace.
    private GrpcChannel OpenExternalChannel(string who)
    {
        var tls = Path.Combine(Cluster.Folder, "tls");
        var identity = TlsIdentity.Load(
            new TlsFiles { Authorities = $"{tls}/ca.pem", Certificate = $"{tls}/{who}.pem", Key = $"{tls}/{who}.key" });
        var handler = new SocketsHttpHandler
        {
            ConnectCallback = async (_, cancellationToken) =>
            {
                var socket = Cluster.Network.OpenSocket(VirtualNetwork.FirstExternalHost, SocketType.Stream, ProtocolType.Tcp);
                await socket.ConnectAsync(VirtualNetwork.Address(1), 7801, cancellationToken);
                var stream = new SslStream(new NetworkStream(socket, ownsSocket: true));
                await stream.AuthenticateAsClientAsync(identity.ClientOptions(VirtualNetwork.Address(1).ToString()), cancellationToken);
                return stream;
            },
        };
        return GrpcChannel.ForAddress("https://10.98.0.1:7801", new GrpcChannelOptions { HttpHandler = handler, DisposeHttpClient = true });
    }

    // Builds an "mbr node stop" command to run on node 1. It observes the result through the local daemon, also over mutual TLS.
    private static string BuildStopCommand(string name, int at, string who) =>
        $"mbr node stop {name} --json --at https://10.98.0.{at}:7801 --socket https://10.98.0.1:7801 --tls-ca tls/ca.pem --tls-cert "
        + $"tls/{who}.pem --tls-key tls/{who}.key";

    private string Run(string script)
    {
        var (code, stdout, error) = Execute(script);
        Output.WriteLine(stdout + error);
        return code == 0 ? stdout : throw new InvalidOperationException($"exit code {code}:\n{script}\n{stdout}\n{error}");
    }

    // Runs a script on node 1. Only the manual's paths and address are replaced with those of the test cluster.
    private (int Code, string Output, string Error) Execute(string script)
    {
        var localScript = script.Replace("/etc/membership", Cluster.Folder, StringComparison.Ordinal)
            .Replace("10.0.0.1", "10.98.0.1", StringComparison.Ordinal);
        var daemon = ExecutablesUnderTest.DaemonPath;
        return ExternalCommand.Execute(
            "ip", TimeSpan.FromSeconds(90), "netns", "exec", Cluster.Network.GetNamespaceName(1), "bash", "-euo", "pipefail", "-c",
            $"cd '{Cluster.Folder}'; export MBR_DAEMON='{daemon}'; mbr() {{ '{ExecutablesUnderTest.CliPath}' \"$@\"; }}\n{localScript}");
    }

    private static IEnumerable<string> ReadManualCommands() =>
        from block in ManualPage.ReadUnlabelled("recipes/remote-access.md", "sh")
        from line in block.Split('\n', StringSplitOptions.RemoveEmptyEntries)
        select line;

    private void IssueCertificates(params string[] clients) => Run(
        $"mbr ca init --dir tls; mbr ca issue node --node --san "
        + $"{string.Join(' ', Cluster.Nodes.Select(node => VirtualNetwork.Address(node.Id)))} --dir tls\n"
        + string.Join('\n', clients.Select(client => $"mbr ca issue {client} --dir tls")));

    private int CountEstablishedConnections() =>
        ExternalCommand
            .Run("ip", "netns", "exec", Cluster.Network.GetNamespaceName(1), "ss", "-Htn", "state", "established", "( sport = :7801 )")
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Length;

    private (int Code, string Output, string Error) WhoAmI(string user, string group, string groups = "--clear-groups") =>
        ExternalCommand.Execute(
            "setpriv", $"--reuid={user}", $"--regid={group}", groups, Path.Combine(Cluster.Folder, "mbr", "mbr"), "auth", "whoami",
            "--json", "--socket", Node(1).SocketPath);

    // Lets unprivileged users reach the socket, and gives them a copy of mbr, because they may have no access to the repository.
    private static void GrantAccessToOtherUsers(string folder)
    {
        ExternalCommand.Run("cp", "-r", Path.GetDirectoryName(ExecutablesUnderTest.CliPath)!, Path.Combine(folder, "mbr"));
        ExternalCommand.Run("chmod", "-R", "o+rX", Path.Combine(folder, "mbr"));
        ExternalCommand.Run("chmod", "o+x", folder);
    }
}
