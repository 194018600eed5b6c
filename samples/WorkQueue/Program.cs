// Group members distribute tasks without negotiating. All see tasks and membership changes in the same order, so all compute the same
// owner.
using System.Security.Cryptography;
using System.Text;
using Membership.Client;
using var stop = new UntilStopped();
await using var client = MembershipClient.Create();
await using var group = await client.JoinAsync(args.Length > 0 ? args[0] : "work", cancellationToken: stop.Token);
var open = new List<WorkItem>();   // Tasks that were announced but not completed, in total order.
var submitting = SubmitAsync();

try
{
    await foreach (var update in group.ReadAllAsync(stop.Token)) await HandleAsync(update);
}
catch (OperationCanceledException)
{
    Console.WriteLine($"stopped with {open.Count} open");
}
await submitting;

async Task HandleAsync(GroupUpdate update)
{
    switch (update)
    {
        case GroupUpdate.Message message when message.Text.StartsWith("do ", StringComparison.Ordinal):
            var item = new WorkItem(message.Text[3..], [.. group.Members]);
            open.Add(item);
            await WorkIfMineAsync(item);
            break;
        case GroupUpdate.Message message when message.Text.StartsWith("done ", StringComparison.Ordinal):
            open.RemoveAll(known => known.Name == message.Text[5..]);
            break;
        case GroupUpdate.MembersChanged changed when changed.IsOwnJoin:
            open.Clear();   // Tasks announced before this join are left to the other members.
            break;
        case GroupUpdate.MembersChanged changed:
            // A departed member's open tasks are reassigned among the members that were present when each task was announced.
            foreach (var orphan in open.Where(known => known.RemoveMembers(changed.Left)).ToList()) await WorkIfMineAsync(orphan);
            break;
    }
}

async Task WorkIfMineAsync(WorkItem item)
{
    if (item.Owner != group.Self) return;
    Console.WriteLine($"did {item.Name}");   // Do the work here. After a crash before the next line, another member repeats it.
    await group.PostAsync(Encoding.UTF8.GetBytes($"done {item.Name}"), cancellationToken: stop.Token);
}

async Task SubmitAsync()
{
    await Task.Yield();
    while (!stop.Token.IsCancellationRequested && await Task.Run(Console.ReadLine) is { Length: > 0 } name)
        await group.SendAsync(Encoding.UTF8.GetBytes($"do {name}"), cancellationToken: stop.Token);
}

/// <summary>A task with its owner and the candidates: the remaining members of those present when the task was announced.</summary>
internal sealed class WorkItem(string name, List<Member> members)
{
    public string Name => name;

    public Member Owner { get; private set; } = ChooseOwner(name, members);

    /// <summary>Removes departed members. Returns true if the owner was among them and the task was reassigned.</summary>
    public bool RemoveMembers(IReadOnlyList<Member> left)
    {
        members.RemoveAll(left.Contains);
        if (!left.Contains(Owner) || members.Count == 0) return false;
        Owner = ChooseOwner(name, members);
        return true;
    }

    // SHA-256 gives the same result in every process, unlike string.GetHashCode.
    private static Member ChooseOwner(string name, List<Member> members) =>
        members[(int)(BitConverter.ToUInt32(SHA256.HashData(Encoding.UTF8.GetBytes(name))) % (uint)members.Count)];
}
