using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Text.Json;
using Membership.AspNetCore.SignalR;
using Membership.AspNetCore.Tests.Instances;
using Membership.Testing;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using StackExchange.Redis;

namespace Membership.AspNetCore.Tests.SignalR;

/// <summary>Three instances of an application with hubs, on a test cluster or on Redis.</summary>
internal sealed class HubFarm : IAsyncDisposable
{
    public const string Membership = "Membership", Redis = "Redis";

    /// <summary>A second protocol, which writes the names of properties in capitals.</summary>
    public const string CapitalProtocol = "capitals";

    private readonly List<AppInstance> _instances = [];
    private readonly List<HubTestClient> _clients = [];
    private TestCluster? _cluster;

    /// <summary>The host and port of a Redis server for the control, or null.</summary>
    public static string? RedisAddress => Environment.GetEnvironmentVariable("MEMBERSHIP_TEST_REDIS") is { Length: > 0 } set ? set : null;

    public string Name { get; } = Guid.NewGuid().ToString("N");

    public TestCluster Cluster => _cluster ?? throw new InvalidOperationException("Redis has no cluster.");

    public AppInstance this[int number] => _instances[number - 1];

    public static async Task<HubFarm> StartAsync(string backplane = Membership, Action<MembershipBackplaneOptions>? configure = null)
    {
        var farm = new HubFarm { _cluster = backplane == Membership ? await TestCluster.StartAsync() : null };
        for (int node = 1; node <= 3; node++) farm.AddInstance(node, farm.Name, configure);
        return farm;
    }

    /// <summary>Returns the new instance's number.</summary>
    public int AddInstance(int node, string name, Action<MembershipBackplaneOptions>? configure = null)
    {
        _instances.Add(new AppInstance(services =>
        {
            var signalR = services.AddSingleton<IHubProtocol, CapitalJsonProtocol>().AddSignalR();
            if (_cluster is not null) signalR.AddMembershipBackplane(name, configure).Services.UseTestCluster(_cluster, node);
            else signalR.AddStackExchangeRedis(RedisAddress!, options => options.Configuration.ChannelPrefix = RedisChannel.Literal(name));
        }));
        return _instances.Count;
    }

    /// <summary>An instance sees the loss of its daemon on two streams. This waits for that of its groups.</summary>
    public Task WaitUntilDisconnectedAsync(int instance) =>
        Cluster.WaitUntilAsync(() => !this[instance].Get<HubBackplaneSet>().Groups.Any(static group => group.IsJoined));

    public IHubContext<TestHub> Hub(int instance) => this[instance].Get<IHubContext<TestHub>>();

    public Task<HubTestClient> ConnectAsync(int instance, string? user = null, string protocol = "json", PipeScheduler? scheduler = null) =>
        ConnectAsync<TestHub>(instance, user, protocol, scheduler);

    public async Task<HubTestClient> ConnectAsync<THub>(
        int instance, string? user = null, string protocol = "json", PipeScheduler? scheduler = null) where THub : Hub
    {
        _clients.Add(await HubTestClient.ConnectAsync<THub>(this[instance], user, protocol, scheduler));
        return _clients[^1];
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients) await client.DisposeAsync();
        foreach (var instance in _instances) await instance.DisposeAsync();
        if (_cluster is not null) await _cluster.DisposeAsync();
    }

    private sealed class CapitalJsonProtocol : IHubProtocol
    {
        private readonly JsonHubProtocol _json = new(Options.Create(new JsonHubProtocolOptions
        {
            PayloadSerializerOptions = new JsonSerializerOptions { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseUpper },
        }));

        public string Name => CapitalProtocol;

        public int Version => _json.Version;

        public TransferFormat TransferFormat => _json.TransferFormat;

        public bool IsVersionSupported(int version) => _json.IsVersionSupported(version);

        public bool TryParseMessage(
            ref ReadOnlySequence<byte> input, IInvocationBinder binder, [NotNullWhen(true)] out HubMessage? message) =>
            _json.TryParseMessage(ref input, binder, out message);

        public void WriteMessage(HubMessage message, IBufferWriter<byte> output) => _json.WriteMessage(message, output);

        public ReadOnlyMemory<byte> GetMessageBytes(HubMessage message) => _json.GetMessageBytes(message);
    }
}
