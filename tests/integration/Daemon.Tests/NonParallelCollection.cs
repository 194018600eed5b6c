namespace Membership.Daemon.Tests;

/// <summary>The xUnit collection for test classes that must not run in parallel with any other test.</summary>
/// <remarks>
/// Some of these tests start processes. A starting child process briefly holds this process's open files, including bound sockets and
/// scripts that are being written. Other tests measure process-wide values such as memory use, or need real threads to keep up with real
/// time, which requires otherwise idle CPUs.
/// </remarks>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class NonParallelCollection
{
    /// <summary>The name of the collection.</summary>
    public const string Name = "alone";
}
