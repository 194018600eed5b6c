using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Threading.Channels;
using Membership.Cli.Run;
using Membership.Cli.Setup;
using Membership.Settings.Enrollment;
using Membership.Tests;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Cli.Tests.Setup;

/// <summary>Tests the exchange over loopback TLS. No timeout of the invitation fires unless a test fires it.</summary>
public sealed class InvitationTests : IAsyncLifetime, IDisposable
{
    private const string Configuration =
        "cluster: web\nkey_file: web.key\nnodes: [{ name: n2, id: 2, links: [\"127.0.0.2:5405\"], votes: 0 }]\n";

    private static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(15);

    private readonly ScratchDirectory _scratch = new();
    private readonly ControlledClock _clock = new();
    private readonly X509Certificate2 _identity = PinnedTls.CreateIdentity();
    private readonly ConcurrentQueue<JoinRequest> _handled = new();
    private readonly Channel<string> _reports = Channel.CreateUnbounded<string>();
    private readonly Invitation _invitation;
    private readonly JoinToken _token;
    private readonly Task<JoinedHost?> _serving;
    private string _secretName = "bmc.secret";

    public InvitationTests()
    {
        var address = new IPEndPoint(IPAddress.Loopback, 0);
        _invitation = new Invitation(address, _clock, text => _reports.Writer.TryWrite(text));
        _token = _invitation.CreateToken(address, isWitness: false);
        _serving = _invitation.ServeAsync(HandleAsync, Lifetime, CancellationToken.None);
    }

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync()
    {
        if (!_serving.IsCompleted) _clock.Advance(Lifetime);
        return _serving;
    }

    public void Dispose()
    {
        _invitation.Dispose();
        _identity.Dispose();
        _scratch.Dispose();
    }

    [Fact]
    public async Task Secret_is_not_sent_to_a_server_with_another_key()
    {
        await ExpectAsync(ErrorCatalogue.WrongInvitation, SendAsync(_token with { Fingerprint = new string('0', 64) }));

        Assert.StartsWith("closed the connection", await _reports.Reader.ReadAsync(), StringComparison.Ordinal);
        Assert.Empty(_handled);
    }

    [Fact]
    public async Task Wrong_secret_does_not_use_up_the_token()
    {
        using var other = PinnedTls.CreateIdentity();

        await ExpectAsync(ErrorCatalogue.TokenRejected, SendAsync(_token with { Secret = new byte[JoinToken.SecretBytes] }, other));

        Assert.Empty(_handled);
        Assert.NotNull((await SendAsync(_token)).Node);
    }

    [Fact]
    public async Task Used_token_serves_only_its_first_host_and_only_until_the_join_is_complete()
    {
        using var other = PinnedTls.CreateIdentity();
        await ExpectAsync(ErrorCatalogue.JoinFailed, SendAsync(_token, step: 0));

        await ExpectAsync(ErrorCatalogue.TokenRejected, SendAsync(_token, other));
        Assert.NotNull((await SendAsync(_token, step: JoinStep.Complete)).Result);
        Assert.NotNull(await _serving);
        await ExpectAsync(ErrorCatalogue.InvitationUnreachable, SendAsync(_token));
    }

    [Fact]
    public async Task Expired_token_is_not_served()
    {
        _clock.Advance(Lifetime);

        Assert.Null(await _serving);
        await ExpectAsync(ErrorCatalogue.InvitationUnreachable, SendAsync(_token));
    }

    [Theory]
    [InlineData(JoinFraming.RequestBytesMax + 1, "", "larger than 65536 bytes")]
    [InlineData(-1, "", "larger than 65536 bytes")]
    [InlineData(2, "{}", "malformed")]
    [InlineData(2, "{]", "malformed")]
    [InlineData(4, "null", "empty")]
    public async Task Bad_request_ends_only_its_connection(int length, string body, string reason)
    {
        using var client = new TcpClient(_token.Address.Host, _token.Address.Port);
        await using var stream = new SslStream(client.GetStream());
        await stream.AuthenticateAsClientAsync(PinnedTls.CreateClientOptions(_identity, _token.Fingerprint));

        await stream.WriteAsync((byte[])[.. BitConverter.GetBytes(length), .. Encoding.ASCII.GetBytes(body)]);

        Assert.EndsWith(reason, await _reports.Reader.ReadAsync(), StringComparison.Ordinal);
        Assert.NotNull((await SendAsync(_token)).Node);
    }

    [Fact]
    public async Task Connection_above_the_limit_is_served_after_a_silent_one_has_timed_out()
    {
        var silent = Enumerable.Range(0, Invitation.ConnectionsMax).Select(_ => new TcpClient("127.0.0.1", _token.Address.Port)).ToList();
        await _clock.WaitForTimersAsync(Invitation.RequestTimeout, silent.Count);
        var waiting = SendAsync(_token);

        _clock.Advance(Invitation.RequestTimeout);

        Assert.NotNull((await waiting).Node);
        Assert.True(_reports.Reader.TryRead(out var report));
        Assert.EndsWith("timed out", report, StringComparison.Ordinal);
        silent.ForEach(static client => client.Dispose());
    }

    [Theory]
    [InlineData("web.key")]
    [InlineData("bmc.secret")]
    [InlineData("installed-version")]
    [InlineData("managed")]
    [InlineData("membership.yaml")]
    public async Task Join_that_cannot_write_a_file_leaves_no_configuration_and_can_be_repeated(string blocked)
    {
        Directory.CreateDirectory(_scratch[blocked]);
        var failed = await RunJoinAsync();
        Assert.Equal(ExitCode.InputOutput, failed.ExitCode);
        Assert.False(File.Exists(_scratch["membership.yaml"]));
        Directory.Delete(_scratch[blocked]);

        var run = await RunJoinAsync();

        Assert.Equal("n2", run.Json.GetProperty("node").GetString());
        Assert.Equal(
            ["bmc.secret", "installed-version", "managed", "membership.yaml", "web.key"],
            Directory.GetFiles(_scratch.Folder).Select(Path.GetFileName).Order(StringComparer.Ordinal));
        Assert.All(
            ["bmc.secret", "web.key", "membership.yaml"],
            (string name) => Assert.Equal(NewFile.SecretMode, File.GetUnixFileMode(_scratch[name])));
        Assert.Equal(7UL, new Settings.ManagedDirectory(_scratch["membership.yaml"]).ReadInstalledVersion()?.Version);
        Assert.DoesNotContain("hunter2", failed.Error + run.Output + run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Join_refuses_a_secret_whose_name_is_a_path()
    {
        _secretName = "state/file";

        Assert.Contains("invalid reply", (await RunJoinAsync()).Error, StringComparison.Ordinal);
        Assert.Equal([_scratch["membership.yaml.unfinished"]], Directory.GetFileSystemEntries(_scratch.Folder));
    }

    [Theory]
    [InlineData("membership.yaml")]
    [InlineData("state/identity")]
    public async Task Host_with_a_configuration_or_a_state_neither_joins_nor_creates_a_cluster(string file)
    {
        Directory.CreateDirectory(_scratch["state"]);
        await File.WriteAllTextAsync(_scratch[file], "earlier");

        Assert.Equal(ExitCode.Configuration, (await RunJoinAsync()).ExitCode);
        Assert.Equal(ExitCode.Configuration, (await RunAsync("init", "web")).ExitCode);
        Assert.Empty(_handled);
        Assert.Equal(["earlier"], Directory.GetFiles(_scratch.Folder, "*", SearchOption.AllDirectories).Select(File.ReadAllText));
    }

    private static async Task ExpectAsync(ErrorEntry entry, Task exchange) =>
        Assert.Equal(entry, (await Assert.ThrowsAsync<CliException>(() => exchange)).Entry);

    private Task<MbrRun> RunJoinAsync() => RunAsync("join", "-");

    private Task<MbrRun> RunAsync(string command, string argument) => MbrRun.RunWithSetupAsync(
        new MbrSetup(new FakeConnector()) { RedirectedInput = Encoding.ASCII.GetBytes($"{_token.Format()}\n") },
        "cluster", command, argument, "--json", "--name", "n2", "--no-start", "--config", _scratch["membership.yaml"],
        "--state-dir", _scratch["state"]);

    private Task<JoinReply> SendAsync(JoinToken token, X509Certificate2? identity = null, JoinStep step = JoinStep.Prepare) =>
        new JoinClient(token, identity ?? _identity, new FakeTimeProvider())
            .SendAsync(new JoinRequest(step, token.Secret, "n2", "1", [], []), CancellationToken.None);

    private Task<JoinReply> HandleAsync(JoinRequest request, string fingerprint, CancellationToken cancellationToken)
    {
        _handled.Enqueue(request);
        var secret = "hunter2"u8.ToArray();
        return Task.FromResult(request.Step switch
        {
            JoinStep.Prepare => new JoinReply(Node: new NodeFiles(
                7, new string('d', 64), Encoding.UTF8.GetBytes(Configuration), new Dictionary<string, byte[]> { [_secretName] = secret },
                secret)),
            JoinStep.Complete => new JoinReply(Result: new JoinedHost("web", request.Name, [], [])),
            _ => throw SetupReports.Fail("unknown step", "repeat"),
        });
    }
}
