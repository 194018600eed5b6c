using System.Collections.Concurrent;

namespace Membership.Client.Tests.OwnProcess;

/// <summary>
/// The entry point of the test assembly. It runs scenarios that affect or observe a whole process, and each scenario prints the steps that
/// it reaches.
/// </summary>
internal static class ScenarioProgram
{
    private const int RenewalCount = 2;

    /// <summary>
    /// Runs the scenario named by the first argument against the endpoint in the second. Certificate paths come from environment variables.
    /// </summary>
    public static void Main(string[] arguments)
    {
        var options = new MembershipClientOptions { Endpoint = arguments[1], CallTimeout = TimeSpan.FromSeconds(30) };
        switch (arguments[0])
        {
            case "renew": RunLeaseRenewalScenario(MembershipClient.Create(options)); break;
            case "lose": RunLockLossScenario(MembershipClient.Create(options)); break;
            case "consume": RunConsumeScenario(MembershipClient.Create(options)); break;
            case "abandon": RunAbandonedTaskScenario(options with { CallTimeout = TimeSpan.FromMilliseconds(200) }); break;
            case "work": BusyApplication.RunAsync(arguments[1]).GetAwaiter().GetResult(); break;
            case "serve-traced": TracedApplication.ServeAsync(options).GetAwaiter().GetResult(); break;
            case "receive-traced": TracedApplication.ReceiveAsync(options).GetAwaiter().GetResult(); break;
            default: throw new ArgumentException($"unknown scenario {arguments[0]}", nameof(arguments));
        }
    }

    /// <summary>
    /// Blocks the thread pool and the thread that reads from the daemon, fills the socket buffer, and waits for lease renewals.
    /// </summary>
    private static void RunLeaseRenewalScenario(MembershipClient client)
    {
        var held = client.Locks.AcquireAsync("job").GetAwaiter().GetResult();
        using var isBlocking = new ManualResetEventSlim();
        new Thread(() => _ = BlockReaderAndPoolAsync(client, isBlocking)) { IsBackground = true }.Start();
        isBlocking.Wait();
        for (var write = 0; write < 20_000; write++) held.Write(new byte[HeldLock.ValueBytesMax]);

        var (renewals, remaining) = (0, held.RemainingLease);
        while (renewals < RenewalCount && held.IsHeld)
        {
            Thread.Sleep(1);
            var now = held.RemainingLease;
            if (now > remaining) renewals++;
            remaining = now;
        }

        Console.WriteLine(held.IsHeld ? "renewed" : "lost");
    }

    /// <summary>
    /// Holds every kind of lock, blocks the thread pool, and waits until every kind of loss token is cancelled, although each callback
    /// blocks forever.
    /// </summary>
    private static void RunLockLossScenario(MembershipClient client)
    {
        var elected = new TaskCompletionSource<(HeldLock Held, CancellationToken Token)>();
        _ = client.Locks.ElectAsync("leader", (held, token) =>
        {
            elected.SetResult((held, token));
            return Task.Delay(Timeout.Infinite, CancellationToken.None);
        });
        var (leadership, leading) = elected.Task.GetAwaiter().GetResult();
        var several = client.Locks.AcquireAsync([.. Enumerable.Range(0, 50).Select(number => $"job {number}")]).GetAwaiter().GetResult();
        var slot = client.Locks.AcquireSlotAsync("slot", 3).GetAwaiter().GetResult();
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(slot.Lost);
        WaitWithBlockedPool([leadership.Lost, leading, several.Lost, linked.Token, .. several.Select(held => held.Lost)]);
    }

    private static void RunConsumeScenario(MembershipClient client)
    {
        var started = new TaskCompletionSource<CancellationToken>();
        _ = client.Resources.ServeAsync("report", (_, token) =>
        {
            started.SetResult(token);
            return Task.Delay(Timeout.Infinite, CancellationToken.None);
        }, CancellationToken.None);
        WaitWithBlockedPool([started.Task.GetAwaiter().GetResult()]);
    }

    /// <summary>Lets operations time out against a daemon that never responds, and prints any unobserved task exceptions.</summary>
    private static void RunAbandonedTaskScenario(MembershipClientOptions options)
    {
        ConcurrentQueue<Exception> unobserved = [];
        TaskScheduler.UnobservedTaskException += (_, raised) => unobserved.Enqueue(raised.Exception);
        for (var round = 0; round < 3; round++)   // Later rounds give the tasks of earlier rounds time to fail.
        {
            TimeOutAsync(options).GetAwaiter().GetResult();
            GC.Collect();
            GC.WaitForPendingFinalizers();
        }

        Console.WriteLine($"unobserved: [{string.Join(", ", unobserved).ReplaceLineEndings(" ")}]");
    }

    private static async Task TimeOutAsync(MembershipClientOptions options)
    {
        await using var client = MembershipClient.Create(options);
        await Task.WhenAll(client.JoinAsync("orders"), client.OpenMulticastAsync(), client.Locks.TryAcquireAsync("orders"))
            .ContinueWith(static all => all.Exception, TaskScheduler.Default);
    }

    /// <summary>
    /// Blocks the SDK's reader thread and the thread pool. A caller resumes on the reader thread only if earlier callers were quick, so
    /// this method acquires locks until it does.
    /// </summary>
    private static async Task BlockReaderAndPoolAsync(MembershipClient client, ManualResetEventSlim isBlocking)
    {
        for (var attempt = 0; Thread.CurrentThread.Name != "membership read"; attempt++)
            await (await client.Locks.AcquireAsync($"reader {attempt}").ConfigureAwait(false)).DisposeAsync().ConfigureAwait(false);

        BlockThreadPool();
        isBlocking.Set();
        Thread.Sleep(Timeout.Infinite);
    }

    private static void WaitWithBlockedPool(CancellationToken[] tokens)
    {
        using var pending = new CountdownEvent(tokens.Length);
        foreach (var token in tokens)
        {
            token.Register(() =>
            {
                pending.Signal();
                Thread.Sleep(Timeout.Infinite);
            });
        }

        BlockThreadPool();
        Console.WriteLine("blocked");
        pending.Wait();
        Console.WriteLine("cancelled");
    }

    /// <summary>Caps the size of the thread pool and returns once all of its threads sleep forever.</summary>
    private static void BlockThreadPool()
    {
        ThreadPool.GetMinThreads(out var workers, out var ports);
        if (!ThreadPool.SetMaxThreads(workers, ports)) throw new InvalidOperationException("the thread pool cannot be limited");
        using var running = new CountdownEvent(workers);
        for (var worker = 0; worker < workers; worker++)
        {
            ThreadPool.QueueUserWorkItem(_ =>
            {
                running.Signal();
                Thread.Sleep(Timeout.Infinite);
            });
        }

        running.Wait();
    }
}
