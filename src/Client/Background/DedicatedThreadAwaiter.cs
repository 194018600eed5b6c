using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Membership.Client;

/// <summary>An awaitable that continues the method on a dedicated thread, where it may block without using the thread pool.</summary>
[SuppressMessage("Performance", "CA1822", Justification = "The awaiter pattern requires instance members.")]
internal readonly struct DedicatedThreadAwaiter : INotifyCompletion
{
    public bool IsCompleted => false;

    public DedicatedThreadAwaiter GetAwaiter() => this;

    public void OnCompleted(Action continuation) => CallbackThreads.Run(continuation);

    public void GetResult()
    {
        // Switching threads produces no result.
    }
}
