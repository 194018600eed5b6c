using System.Security.Cryptography.X509Certificates;
using Membership.Grpc.Tls;
using Membership.V1;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr auth</c>, <c>mbr ca</c> and the TLS options needed to connect to a remote daemon.</summary>
public sealed class AuthTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact]
    public async Task Whoami_prints_identity_role_and_the_rule_that_granted_it()
    {
        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(new FakeDaemon()), "auth", "whoami");
        var json = (await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(new FakeDaemon()), "auth", "whoami", "--json")).Json;

        Assert.Equal((0, "uid:0 pid:1 has the role admin: root is admin\n"), (run.ExitCode, run.Output));
        Assert.Equal("admin", json.GetProperty("role").GetString());
        Assert.Equal("uid:0 pid:1", json.GetProperty("identity").GetString());
    }

    [Theory]
    [InlineData("AdminService/SetVotes", "membership.v1.AdminService/SetVotes")]
    [InlineData("membership.v1.AdminService/SetVotes", "membership.v1.AdminService/SetVotes")]
    [InlineData("quorum set-votes", "membership.v1.AdminService/SetVotes")]
    [InlineData("status", "membership.v1.MembershipService/GetStatus")]
    public async Task Can_i_accepts_grpc_methods_and_mbr_commands(string methodOrCommand, string method)
    {
        string? receivedMethod = null;
        var daemon = new FakeDaemon { OnWhoAmI = request => CreateResponse(receivedMethod = request.Can, allowed: true) };

        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), ["auth", "can-i", .. methodOrCommand.Split(' ')]);

        Assert.Equal((0, method), (run.ExitCode, receivedMethod));
        Assert.StartsWith($"yes: {method} requires the role admin; cert:x has the role read", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Can_i_exits_5_if_denied_and_64_for_an_unknown_command()
    {
        var daemon = new FakeDaemon { OnWhoAmI = request => CreateResponse(request.Can, allowed: false) };

        var denied = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "auth", "can-i", "node", "stop", "--json");
        var unknownCommand = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "auth", "can-i", "fly");

        Assert.Equal(5, denied.ExitCode);
        Assert.False(denied.Json.GetProperty("allowed").GetBoolean());
        Assert.Equal("admin", denied.Json.GetProperty("needed").GetString());
        Assert.Equal(64, unknownCommand.ExitCode);
    }

    [Fact]
    public async Task Ca_issues_valid_tls_certificates_with_owner_only_key_files()
    {
        var folder = _scratch["pki"];
        Assert.Equal(0, (await Run("ca", "init", "--dir", folder)).ExitCode);
        Assert.Equal(0, (await Run("ca", "issue", "n1", "--node", "--san", "10.0.0.1", "n1.example", "--dir", folder)).ExitCode);
        var client = await Run("ca", "issue", "alice", "--san", "spiffe://example/alice", "--dir", folder, "--days", "10");

        Assert.Equal(0, client.ExitCode);
        Assert.Contains("cert:spiffe://example/alice", client.Output, StringComparison.Ordinal);
        foreach (var name in new[] { "ca", "n1", "alice" })
        {
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Path.Combine(folder, $"{name}.key")));
            if (name == "ca") continue;
            var identity = TlsIdentity.Load(new TlsFiles
            {
                Authorities = Path.Combine(folder, "ca.pem"),
                Certificate = Path.Combine(folder, $"{name}.pem"),
                Key = Path.Combine(folder, $"{name}.key"),
            });
            Assert.True(identity.Vouches(identity.Certificate));
        }
        using var node = X509Certificate2.CreateFromPem(await File.ReadAllTextAsync(Path.Combine(folder, "n1.pem")));
        Assert.Equal(["n1.example"], CertificateNames.Of(node));
        Assert.True(node.MatchesHostname("10.0.0.1") && node.MatchesHostname("n1.example") && !node.MatchesHostname("10.0.0.2"));
    }

    [Fact]
    public async Task Ca_list_shows_the_purpose_and_expiry_of_each_certificate()
    {
        var folder = _scratch["pki"];
        await Run("ca", "init", "--dir", folder);
        await Run("ca", "issue", "n1", "--node", "--san", "10.0.0.1", "--dir", folder);
        await Run("ca", "issue", "bob", "--dir", folder, "--days", "10");

        var text = await Run("ca", "list", "--dir", folder);
        var json = (await Run("ca", "list", "--dir", folder, "--json")).Json.GetProperty("certificates");

        Assert.Equal(["bob client 9", "membership authority 3649", "n1 node 364"], json.EnumerateArray().Select(each =>
            $"{each.GetProperty("names")[0].GetString()} {each.GetProperty("use").GetString()} "
            + $"{each.GetProperty("days_left").GetInt32()}"));
        Assert.Contains("bob.pem", text.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(-400, 65)]   // a host whose clock starts in the past
    [InlineData(-1, 0)]
    [InlineData(3651, 65)]
    public async Task Ca_issue_outside_the_ca_validity_period_fails_and_shows_the_host_clock(int days, int exitCode)
    {
        await Run("ca", "init", "--dir", _scratch["pki"]);

        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Time = new FakeTimeProvider(DateTimeOffset.UtcNow.AddDays(days)) }, "ca", "issue", "x",
            "--dir", _scratch["pki"]);

        Assert.Equal(exitCode, run.ExitCode);
        if (exitCode != 0)
            Assert.Matches("^MB1610 the CA certificate in .* is valid from .* UTC to .* UTC, but this host's clock shows ", run.Error);
    }

    [Theory]
    [InlineData(64, "MB1001", "ca", "issue", "n1", "--node", "--dir", "PKI")]
    [InlineData(64, "MB1001", "ca", "issue", "n1", "--node", "--san", "not a name", "--dir", "PKI")]
    [InlineData(64, "MB1009", "ca", "issue", "../n1", "--dir", "PKI")]
    [InlineData(64, "MB1004", "ca", "issue", "x", "--days", "0", "--dir", "PKI")]
    [InlineData(74, "MB1603", "ca", "issue", "x", "--dir", "NOWHERE")]
    [InlineData(74, "MB1603", "ca", "list", "--dir", "NOWHERE")]
    [InlineData(74, "MB1601", "ca", "init", "--dir", "PKI")]
    [InlineData(74, "MB1601", "ca", "issue", "ca", "--dir", "PKI")]
    public async Task Invalid_ca_commands_report_an_error_code_and_keep_the_ca_key(int exitCode, string code, params string[] arguments)
    {
        await Run("ca", "init", "--dir", _scratch["pki"]);
        var before = await File.ReadAllTextAsync(Path.Combine(_scratch["pki"], "ca.key"));

        var run = await Run(
            [
                .. arguments.Select(
                    argument => argument switch { "PKI" => _scratch["pki"], "NOWHERE" => _scratch["nowhere"], _ => argument }),
            ]);

        Assert.Equal((exitCode, code), (run.ExitCode, run.Error.Split(' ')[0]));
        Assert.Equal(before, await File.ReadAllTextAsync(Path.Combine(_scratch["pki"], "ca.key")));
    }

    [Fact]
    public async Task Remote_daemon_requires_three_tls_files_from_options_or_environment()
    {
        var none = await Run("status", "--socket", "https://127.0.0.1:1");
        var some = await Run("status", "--socket", "https://127.0.0.1:1", "--tls-ca", "ca.pem");
        var missing = await MbrRun.RunWithSetupAsync(new MbrSetup(new Run.DaemonConnector(static _ => null))
        {
            Environment = new()
            {
                ["MBR_SOCKET"] = "https://127.0.0.1:1",
                ["MBR_TLS_CA"] = _scratch["ca"],
                ["MBR_TLS_CERT"] = _scratch["c"],
                ["MBR_TLS_KEY"] = _scratch["k"],
            },
        }, "status");

        Assert.Equal((64, "MB1210"), (none.ExitCode, none.Error.Split(' ')[0]));
        Assert.Contains("requires three TLS files; missing: --tls-ca, --tls-cert, --tls-key", none.Error, StringComparison.Ordinal);
        Assert.Contains("requires three TLS files; missing: --tls-cert, --tls-key", some.Error, StringComparison.Ordinal);
        Assert.Equal((74, "MB1211"), (missing.ExitCode, missing.Error.Split(' ')[0]));
        Assert.Contains(_scratch["ca"], missing.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("MBR_TLS_CA")]
    [InlineData("MBR_TLS_CERT")]
    [InlineData("MBR_TLS_KEY")]
    public async Task Incomplete_tls_settings_affect_only_remote_connections(string variable)
    {
        var setup = new MbrSetup(FakeConnector.ForDaemon(new FakeDaemon())) { Environment = new() { [variable] = _scratch["one"] } };

        var local = await MbrRun.RunWithSetupAsync(setup, "auth", "whoami");
        var remote = await MbrRun.RunWithSetupAsync(setup, "auth", "whoami", "--socket", "https://127.0.0.1:1");

        Assert.True(local.ExitCode == 0, local.Error);
        Assert.Equal((64, "MB1210"), (remote.ExitCode, remote.Error.Split(' ')[0]));
    }

    private static WhoAmIResponse CreateResponse(string can, bool allowed) =>
        new() { Identity = "cert:x", Role = Role.Read, Because = $"asked about {can}", Allowed = allowed, Needed = Role.Admin };

    // Uses the real clock, because certificate validity is checked against the host's time.
    private static Task<MbrRun> Run(params string[] arguments) =>
        MbrRun.RunWithSetupAsync(new MbrSetup(new FakeConnector()) { Time = TimeProvider.System }, arguments);
}
