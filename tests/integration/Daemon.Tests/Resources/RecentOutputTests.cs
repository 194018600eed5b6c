using System.Net.Sockets;
using Membership.Daemon.Output;
using Membership.Daemon.Tests.Problems;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.V1;
using Microsoft.Extensions.Time.Testing;
using static Membership.Daemon.Tests.Problems.ProblemFactsBuilder;
using ResourceState = Membership.Failover.ResourceState;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests whose output is shown and to whom, and that nothing waits long for it.</summary>
public sealed class RecentOutputTests
{
    private readonly ServiceObserver _observer = new();
    private readonly FakeTimeProvider _time = new();
    private readonly List<OutputSource> _asked = [];
    private readonly RecentOutputReader _reader;
    private Task<OutputAnswer> _answer = Task.FromResult(new OutputAnswer { Lines = { "no database" } });

    public RecentOutputTests() => _reader = new RecentOutputReader(
        source =>
        {
            _asked.Add(source);
            return _answer;
        },
        static node => $"n{node.Value}", _time);

    [Fact]
    public async Task Output_is_that_of_the_last_failure_even_if_another_node_has_failed_more_often()
    {
        Publish(owner: 2);
        Assert.Equal(("n2", false), await ReadSourceAsync());
        Publish(owner: 1, (2, 4, "exit 1"));
        Assert.Equal(("n2", true), await ReadSourceAsync());
        Publish(owner: 3, (1, 1, "exit 1"), (2, 4, "exit 1"));
        Assert.Equal(("n1", true), await ReadSourceAsync());
        Publish(owner: 3);   // a retry has reset the table's failures
        Assert.Equal(("n1", true), await ReadSourceAsync());
    }

    [Theory]
    [InlineData(Role.Read)]
    [InlineData(Role.App)]
    public async Task Role_below_operate_gets_the_command_and_causes_no_question(Role role)
    {
        Publish(owner: 1, (2, 1, "exit 1"));

        var output = await ReadAsync(role);

        Assert.Equal(
            "No output from n2: reading it needs the role operate. To see the log, run "
            + "`tail -n 20 /run/membership-keeper/log/web.log` on n2.",
            output?.Unavailable);
        Assert.Empty(_asked);
    }

    [Fact]
    public async Task Silent_service_that_has_not_failed_has_nothing_to_say()
    {
        Publish(owner: 1);
        _answer = Task.FromResult(new OutputAnswer());

        Assert.Null(await ReadAsync());
    }

    [Fact]
    public async Task Frequent_callers_share_one_question()
    {
        Publish(owner: 1, (2, 1, "exit 1"));

        for (var call = 0; call < 10; call++) await ReadAsync();
        Assert.Single(_asked);
        _time.Advance(RecentOutputReader.ReuseTime);
        await ReadAsync();
        Assert.Equal(2, _asked.Count);
    }

    [Fact]
    public async Task Caller_gets_an_explanation_before_its_deadline()
    {
        Publish(owner: 1);
        _answer = new TaskCompletionSource<OutputAnswer>().Task;

        var reading = ReadAsync();
        _time.Advance(TimeSpan.FromSeconds(0.9));

        Assert.Contains("did not arrive", (await reading)?.Unavailable, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1024, 3)]
    [InlineData(1 << 20, 13)]
    public void Answer_keeps_the_newest_lines_that_fit(int messageBytesMax, int kept)
    {
        List<string> lines = [.. Enumerable.Range(0, 20).Select(static number => $"{number,300}")];

        Assert.Equal(lines[^kept..], OutputExchange.Shorten(new OutputAnswer { Lines = { lines } }, messageBytesMax).Lines);
    }

    [Theory]
    [InlineData(true, "the keeper does not respond")]
    [InlineData(false, "the keeper rejected the request: unknown message")]
    public async Task Frozen_or_rejecting_keeper_is_named(bool isFrozen, string error)
    {
        var directory = Directory.CreateTempSubdirectory("membership-output-");
        using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(KeeperDirectory.GetSocketPath(directory.FullName)));
        listener.Listen();

        var reading = new KeeperOutputClient(directory.FullName, _time).ReadAsync(new OutputQuestion { Resource = "web" });
        using var keeper = await listener.AcceptAsync();
        if (isFrozen) _time.Advance(KeeperOutputClient.Timeout);
        else await keeper.SendAsync(KeeperJson.SerializeLine(new KeeperEvent.Rejected("unknown message")));

        Assert.Equal(error, (await reading).Error);
        directory.Delete(recursive: true);
    }

    private void Publish(int owner, params (int Node, int Count, string Reason)[] failures)
    {
        var web = CreateResourceStatus(ResourceState.Running, owner, "", failures) with { Spec = new ResourceSpec("web", "process", "{}") };
        _observer.Add(CreateFailoverState(web), default);
    }

    private Task<RecentOutput?> ReadAsync(Role role = Role.Operate) =>
        _reader.ReadAsync(_observer.GetServices(default), _observer.State.Resources, role, _time.GetUtcNow().UtcDateTime.AddSeconds(1));

    private async Task<(string Node, bool Failed)> ReadSourceAsync()
    {
        var output = Assert.IsType<RecentOutput>(await ReadAsync());
        return (output.NodeName, output.Failed);
    }
}
