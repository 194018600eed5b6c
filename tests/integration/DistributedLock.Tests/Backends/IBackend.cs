using Medallion.Threading;
using Xunit;

namespace Membership.DistributedLock.Tests.Backends;

/// <summary>A lock service with three independent clients.</summary>
public interface IBackend : IAsyncLifetime
{
    /// <summary>Returns the provider of client 1, 2 or 3, which also implements the other provider interfaces that it supports.</summary>
    IDistributedLockProvider Provider(int client);

    /// <summary>Makes client 1 lose its locks, and restores the service once <paramref name="noticed"/> has completed.</summary>
    Task DisruptFirstClientAsync(Task noticed);
}
