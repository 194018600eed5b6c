using Membership.Client;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>Three daemons for all tests of a class.</summary>
public sealed class SampleCluster : IAsyncLifetime, IAsyncDisposable
{
    private readonly LoopbackCluster _daemons = new(moreConfiguration: "resources:\n  - { name: report, type: consumer, stop_timeout: 5s }\n");

    /// <summary>Of the daemons; gone with them.</summary>
    public string Folder => _daemons.Folder;

    public string Socket(int node) => _daemons.Socket(node);

    public void Start(int node) => _daemons.Start(node);

    public void Kill(int node) => _daemons.Kill(node);

    /// <summary>Does something while a daemon is stopped by a signal; returns when that is a member again.</summary>
    public async Task WhileFrozenAsync(int node, Func<Task> act)
    {
        _daemons.Daemon(node).Pause();
        try
        {
            await act();
        }
        finally
        {
            _daemons.Daemon(node).Resume();
        }

        await FormAsync();
    }

    /// <summary>Waits until some program does so for a lock.</summary>
    public async Task WaitsForLockAsync(string name)
    {
        await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = Socket(3) });
        await Eventually.HoldsAsync($"a program that waits for {name}", TimeSpan.FromSeconds(60), async () => (await client.Locks.ListAsync(name)).Locks.Any(static known => known.Waiting.Count > 0));
    }

    public Task FormAsync() => _daemons.FormAsync();

    public Task InitializeAsync() => _daemons.StartAllAsync();

    public ValueTask DisposeAsync() => _daemons.DisposeAsync();

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();
}
