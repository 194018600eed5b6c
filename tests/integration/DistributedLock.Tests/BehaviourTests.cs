using Membership.DistributedLock.Tests.Backends;
using Xunit;

// The tests block threads and force garbage collections, which would delay the leases of tests that run alongside.
[assembly: CollectionBehavior(DisableTestParallelization = true)]

namespace Membership.DistributedLock.Tests;

public sealed class InMemoryBehaviourTests(InMemoryBackend backend) : DocumentedUpgradeBehaviour(backend), IClassFixture<InMemoryBackend>;

[Trait("Depth", "system")]
public sealed class DaemonBehaviourTests(DaemonBackend backend) : DocumentedUpgradeBehaviour(backend), IClassFixture<DaemonBackend>;

/// <summary>The control: a failure here means that the suite misreads the documentation.</summary>
[Trait("Depth", "system")]
public sealed class RedisBehaviourTests(RedisBackend backend) : DocumentedBehaviour(backend), IClassFixture<RedisBackend>;
