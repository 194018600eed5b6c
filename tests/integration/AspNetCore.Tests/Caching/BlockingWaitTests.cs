using Membership.AspNetCore.Caching;
using Xunit;

namespace Membership.AspNetCore.Tests.Caching;

public sealed class BlockingWaitTests
{
    [Fact(Timeout = 120_000)]
    public async Task Each_blocked_caller_lends_the_pool_a_thread()
    {
        const int Callers = 200;
        var answer = new TaskCompletionSource();
        var callers = Enumerable.Range(0, Callers).Select(_ => Task.Run(() => BlockingWait.Wait(answer.Task))).ToList();

        while (GetMinimum() <= Callers) await Task.Yield();
        answer.SetException(new TimeoutException());

        foreach (var caller in callers) await Assert.ThrowsAsync<TimeoutException>(() => caller);
        Assert.InRange(GetMinimum(), 1, Callers);
    }

    private static int GetMinimum()
    {
        ThreadPool.GetMinThreads(out var workers, out _);
        return workers;
    }
}
