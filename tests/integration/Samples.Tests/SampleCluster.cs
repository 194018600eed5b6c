using Membership.Client;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>A cluster of three daemons that all tests of a class share.</summary>
public sealed class SampleCluster : IAsyncLifetime, IAsyncDisposable
{
    private readonly LoopbackCluster _daemons =
        new(extraConfiguration: "resources:\n  - { name: report, type: consumer, stop_timeout: 5s }\n", timing: "wan");

    /// <summary>The daemons' temporary folder, which is deleted with the cluster.</summary>
    public string Folder => _daemons.Folder;

    public string Socket(int node) => _daemons.GetSocketPath(node);

    public void Start(int node) => _daemons.Start(node);

    public void Kill(int node) => _daemons.Kill(node);

    /// <summary>Runs an action while a daemon is suspended by a signal, then resumes the daemon and waits until it has rejoined.</summary>
    public async Task RunWhileNodeFrozenAsync(int node, Func<Task> action)
    {
        _daemons.Daemon(node).Pause();
        try
        {
            await action();
        }
        finally
        {
            _daemons.Daemon(node).Resume();
        }

        await WaitForQuorateViewAsync();
    }

    /// <summary>Waits until some client is queued for the lock.</summary>
    public async Task WaitForLockWaiterAsync(string name)
    {
        await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = Socket(3) });
        await Eventually.HoldsAsync($"a client waiting for the lock {name}", TimeSpan.FromSeconds(60), async () =>
            (await client.Locks.ListAsync(name)).Locks.Any(static listedLock => listedLock.Waiting.Count > 0));
    }

    public Task WaitForQuorateViewAsync() => _daemons.WaitForQuorateViewAsync();

    public Task InitializeAsync() => _daemons.StartAllAsync();

    public ValueTask DisposeAsync() => _daemons.DisposeAsync();

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();
}
