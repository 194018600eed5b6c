using System.Diagnostics;

namespace Membership.Client.Tests.OwnProcess;

/// <summary>The .NET application of bench/clients. It has the default options, and prints a line for each success.</summary>
internal static class BusyApplication
{
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(50);

    public static async Task RunAsync(string endpoints)
    {
        await using var client = MembershipClient.Create(endpoints);
        await using var group = await client.JoinAsync("work");
        await await Task.WhenAny(
            RepeatAsync(() => QueryAsync(client)), RepeatAsync(() => group.SendAsync("work"u8.ToArray())), WatchAsync(client),
            ReceiveAsync(group), client.Locks.ElectAsync("leader", LeadAsync));
    }

    private static async Task RepeatAsync(Func<Task> work)
    {
        for (; ; await Task.Delay(Step))
        {
            try
            {
                await work();
            }
            catch (MembershipException failure) when (failure.IsTransient)
            {
                await Console.Error.WriteLineAsync(failure.Message);
            }
        }
    }

    private static async Task QueryAsync(MembershipClient client)
    {
        if ((await client.Locks.GetAsync("leader")).IsCurrent) Console.WriteLine("query");
    }

    private static async Task WatchAsync(MembershipClient client)
    {
        await foreach (var state in client.Locks.WatchAsync("leader"))
        {
            if (state.Leader is not null) Console.WriteLine("watch");
        }
    }

    private static async Task ReceiveAsync(ProcessGroup group)
    {
        await foreach (var message in group.ReadAllAsync().OfType<GroupUpdate.Message>())
        {
            if (message.Sender != group.Self) Console.WriteLine("group");
        }
    }

    private static async Task LeadAsync(HeldLock held, CancellationToken lost)
    {
        for (; ; await Task.Delay(Step, lost))
        {
            var now = Stopwatch.GetTimestamp();
            held.Write(BitConverter.GetBytes(now));   // Throws unless the lock is still held.
            Console.WriteLine($"leader {now} {held.FencingToken}");
        }
    }
}
