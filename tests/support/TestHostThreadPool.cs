using System.Reflection;
using System.Runtime.CompilerServices;

namespace Membership.Tests;

/// <summary>Keeps tests that block a thread from starving the clients and daemons that share the test host's thread pool.</summary>
/// <remarks>
/// The pool starts with one thread per core, and adds only one or two a second when all are blocked. The test runner and synchronous tests
/// block several, which on two cores delays all other work for longer than a lock session's lease.
/// </remarks>
internal static class TestHostThreadPool
{
    /// <summary>The number of threads that may block without delaying other work.</summary>
    private const int SpareThreads = 16;

    [ModuleInitializer]
    internal static void AddSpareThreads()
    {
        // A test assembly that runs as a program stands in for a user's application, and keeps the default.
        if (Assembly.GetEntryAssembly() == typeof(TestHostThreadPool).Assembly) return;
        ThreadPool.GetMinThreads(out _, out var completionPortThreads);
        if (!ThreadPool.SetMinThreads(Environment.ProcessorCount + SpareThreads, completionPortThreads))
            throw new InvalidOperationException("the minimum size of the thread pool cannot be raised");
    }
}
