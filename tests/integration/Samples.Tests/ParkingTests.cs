using System.Text.Json;
using Membership.Client;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>The last copy of a state on real daemons and their disks.</summary>
public sealed class ParkingTests : IAsyncLifetime, IAsyncDisposable
{
    private const int Limit = 180_000;

    private static readonly string Large = new('x', 60_000);

    private readonly LoopbackCluster _cluster = new(timing: "wan");
    private readonly List<MembershipClient> _clients = [];

    private string[] Files => [.. Directory.GetFiles(_cluster.Folder, "*", SearchOption.AllDirectories).Where(IsParked).Order()];

    public Task InitializeAsync() => _cluster.StartAllAsync();

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_clients.Select(static client => client.DisposeAsync().AsTask()));
        await _cluster.DisposeAsync();
    }

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();

    [Fact(Timeout = Limit)]
    public async Task Successor_on_another_node_loads_the_intact_one_of_two_files_which_then_go()
    {
        await using (var first = await OpenAsync(1))
            await Task.WhenAll(Enumerable.Range(0, 20).Select(key => first.SetAsync($"{key}", Large)));
        Assert.Matches(@"parked on n\d, n\d[^$]*stock: parked", Mbr("state", "show", "stock").Output);
        Assert.Contains("MB1894", Mbr("checkpoint", "delete", "@state/stock").Error, StringComparison.Ordinal);
        using (var damaged = File.OpenWrite(Files[0])) damaged.Write("damage"u8);

        var second = await OpenAsync(3);

        Assert.Equal((1, 20, Large), (second.Status.Generation, second.Count, second["19"]));
        await Eventually.HoldsAsync("the files are deleted", () => Files.Length == 0);
    }

    [Fact(Timeout = Limit)]
    public async Task Stop_of_the_cluster_parks_the_state_whether_or_not_its_replica_goes_on()
    {
        var first = await OpenAsync(1);
        await first.SetAsync("a", "1");
        await StopClusterAsync();
        await _cluster.StartAllAsync();
        await first.SetAsync("b", "2");

        await StopClusterAsync();
        await first.DisposeAsync();
        await _cluster.StartAllAsync();

        var second = await OpenAsync(2);
        Assert.Equal((1, "1", "2"), (second.Status.Generation, second["a"], second["b"]));
    }

    [Fact(Timeout = Limit)]
    public async Task Daemons_that_get_SIGTERM_before_the_replicas_stop_let_them_park()
    {
        var (first, second) = (await OpenAsync(1), await OpenAsync(2));
        await first.SetAsync("a", "1");

        for (var node = 1; node <= 3; node++) _cluster.Daemon(node).Terminate();
        await WaitForExitsAsync();
        await Task.WhenAll(first.DisposeAsync().AsTask(), second.DisposeAsync().AsTask());
        await _cluster.StartAllAsync();

        Assert.Equal("1", (await OpenAsync(3))["a"]);
    }

    [Fact(Timeout = Limit)]
    public async Task Replica_that_stops_during_a_restart_of_its_daemon_waits_to_park()
    {
        var first = await OpenAsync(1);
        await first.SetAsync("a", "1");
        _cluster.Kill(1);

        var stopping = first.DisposeAsync();
        _cluster.Start(1);
        await stopping;

        Assert.Equal("1", (await OpenAsync(2))["a"]);
    }

    [Fact(Timeout = Limit)]
    public async Task Operator_clears_a_running_state_and_a_parked_one()
    {
        var (first, second) = (await OpenAsync(1), await OpenAsync(2));
        await first.SetAsync("a", "bad");
        Assert.Equal(64, Mbr("state", "clear", "stock", "--json").Code);

        Assert.Equal(0, Mbr("state", "clear", "stock", "--yes").Code);
        await Task.WhenAll(first.SynchronizeAsync(), second.SynchronizeAsync());
        Assert.Equal((0, 0), (first.Count, second.Count));

        await first.SetAsync("b", "bad");
        await Task.WhenAll(first.DisposeAsync().AsTask(), second.DisposeAsync().AsTask());
        using var cleared = JsonDocument.Parse(Mbr("state", "clear", "stock", "--yes", "--json").Output);
        Assert.Equal(("stock", 0), (cleared.RootElement.GetProperty("name").GetString(), (await OpenAsync(3)).Count));
    }

    [Fact(Timeout = Limit)]
    public async Task Data_Protection_key_is_deleted_only_after_a_confirmation()
    {
        Assert.Equal(0, Mbr("checkpoint", "put", "@secret/keys/shop/1", "key").Code);

        Assert.Contains("--yes is required", Mbr("checkpoint", "delete", "@secret/keys/shop/1").Error, StringComparison.Ordinal);
        Assert.Equal(0, Mbr("checkpoint", "delete", "@secret/keys/shop/1", "--yes").Code);
        Assert.Null(await Connect(1).Checkpoints.GetAsync("@secret/keys/shop/1"));
    }

    private static bool IsParked(string path) => Path.GetFileName(Path.GetDirectoryName(path)) == "parked";

    private MembershipClient Connect(int node)
    {
        _clients.Add(MembershipClient.Create(
            new MembershipClientOptions { Endpoint = _cluster.GetSocketPath(node), CallTimeout = TimeSpan.FromSeconds(30) }));
        return _clients[^1];
    }

    private Task<ReplicatedDictionary<string>> OpenAsync(int node) => Connect(node).ReplicateDictionaryAsync("stock", ValueCodec.Text);

    private (int Code, string Output, string Error) Mbr(params string[] arguments) => ExternalCommand.Execute(
        ExecutablesUnderTest.CliPath, TimeSpan.FromSeconds(90), [.. arguments, "--socket", _cluster.GetSocketPath(3), "--timeout", "30s"]);

    private async Task StopClusterAsync()
    {
        Assert.Equal(0, Mbr("cluster", "stop", "--yes").Code);
        await WaitForExitsAsync();
    }

    private async Task WaitForExitsAsync()
    {
        for (var node = 1; node <= 3; node++) await _cluster.Daemon(node).WaitForExitAsync(TimeSpan.FromSeconds(60));
    }
}
