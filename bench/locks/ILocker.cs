namespace Membership.Bench.Locks;

/// <summary>One client of a lock service.</summary>
internal interface ILocker : IAsyncDisposable
{
    /// <summary>Acquires a lock and releases it. Returns how long the acquisition took.</summary>
    Task<TimeSpan> AcquireAndReleaseAsync(string name, CancellationToken cancellationToken);
}
