namespace Membership.Client.Replicas;

/// <summary>The running replicas of a client, which stop with it. Thread-safe.</summary>
internal sealed class ReplicaDriverSet
{
    private readonly Lock _gate = new();
    private readonly HashSet<ReplicaDriver> _drivers = [];
    private bool _isStopped;

    public void Add(ReplicaDriver driver)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isStopped, typeof(MembershipClient));
            _drivers.Add(driver);
        }
    }

    public void Remove(ReplicaDriver driver)
    {
        lock (_gate) _drivers.Remove(driver);
    }

    public async Task StopAsync()
    {
        ReplicaDriver[] running;
        lock (_gate) (_isStopped, running) = (true, [.. _drivers]);
        if (running.Length > 0) await Task.WhenAll(running.Select(static driver => driver.DisposeAsync().AsTask())).ConfigureAwait(false);
    }
}
