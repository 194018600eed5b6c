using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests that need a new daemon to serve within a lease, which it cannot while other tests start theirs.</summary>
[CollectionDefinition(nameof(RunsAlone), DisableParallelization = true)]
public sealed class RunsAlone;
