using System.CommandLine;
using System.Text;
using Membership.V1;

namespace Membership.Cli.Locks;

/// <summary>Formats locks, lock holders and lock modes for the output of <c>mbr</c>.</summary>
internal static class LockFormatter
{
    private const int NameBytesMax = 255;

    /// <summary>
    /// Creates the lock name argument and validates its length. In scripts the name often comes from a variable that turns out to be empty.
    /// </summary>
    public static Argument<string> CreateNameArgument(string description, ArgumentArity? arity = null)
    {
        var name = new Argument<string>("NAME") { Description = description, Arity = arity ?? ArgumentArity.ExactlyOne };
        name.Validators.Add(static result =>
        {
            if (result.Tokens is [{ Value: var text }] && Encoding.UTF8.GetByteCount(text) is var bytes and not (> 0 and <= NameBytesMax))
                result.AddError($"a lock name must be 1 to {NameBytesMax} bytes long, but this one is {bytes} bytes");
        });
        return name;
    }

    /// <summary>Describes why the daemon cannot grant locks at the moment.</summary>
    public static string DescribeWhyBlocked(ListLocksResponse list, Dictionary<uint, string> names) =>
        list.Behind ? "it has just joined and is still receiving the lock table"
        : list.Awaits.Count == 0 ? "its partition has no quorum"
        : $"it is waiting for the lock state of {string.Join(", ", list.Awaits.Select(node => GetNodeName(node, names)))}; "
          + "if that lasts, check that they run a release with locks";

    /// <summary>Describes the leases that block all locks after the loss of the lock table.</summary>
    public static string DescribeUnlistedLeases(ListLocksResponse list) =>
        $"no lock is granted{(list.UnlistedMs > 0 ? $" for up to {FormatSeconds(list.UnlistedMs)}" : " yet")}: the daemons have restarted, "
        + $"and {list.UnlistedLeases} long {(list.UnlistedLeases == 1 ? "lease" : "leases")} may still cover any of them. "
        + "The wait ends sooner when the clients reconnect or exit.";

    /// <summary>Describes a holder that has no session, or returns null if it has one.</summary>
    public static string? DescribeAbsence(LockPlace entry) =>
        entry.Reserved ? $"reserved under a long lease{(entry.ReservedMs > 0 ? $", {FormatSeconds(entry.ReservedMs)} left" : "")}"
        : entry.Lost ? "lost"
        : null;

    public static string FormatSeconds(double milliseconds) => $"{Math.Ceiling(milliseconds / 1000):0} s";

    public static string FormatProcess(ClientIdentity? client) => Client.ClientProcess.FromProto(client)?.ToString() ?? "-";

    public static string FormatNode(LockPlace entry, Dictionary<uint, string> names) =>
        $"{GetNodeName(entry.Node, names)}{(DescribeAbsence(entry) is { } absence ? $" ({absence})" : "")}";

    /// <summary>Formats a client as <c>node/session</c>, the form used in the output of all lock commands.</summary>
    public static string FormatClient(LockPlace entry, Dictionary<uint, string> names) =>
        $"{GetNodeName(entry.Node, names)}/{entry.Session}";

    /// <summary>Formats a client with its process, where that is known.</summary>
    public static string FormatClientAndProcess(LockPlace entry, Dictionary<uint, string> names) =>
        entry.Client is null ? FormatClient(entry, names) : $"{FormatClient(entry, names)} {FormatProcess(entry.Client)}";

    /// <summary>Describes a deadlock: a cycle of clients that wait for each other.</summary>
    public static string DescribeDeadlock(IReadOnlyList<Client.WaitForEdge> cycle, Dictionary<uint, string> names) =>
        $"possible deadlock: {string.Join(", ", cycle.Select(wait => $"{GetNodeName(wait.Waiter.Node, names)}/{wait.Waiter.Session} waits for {wait.Name} held by {GetNodeName(wait.Holder.Node, names)}/{wait.Holder.Session}"))}. "
        + "If each client holds and waits within the same task, this will not resolve by itself. "
        + "Use mbr lock release to revoke one of the locks.";

    public static string FormatMode(LockPlace entry) => entry.Slots > 1 ? $"one of {entry.Slots}" : GetModeName(entry.Mode);

    public static string GetModeName(LockMode mode) => mode switch
    {
        LockMode.Null => "null",
        LockMode.ConcurrentRead => "concurrent-read",
        LockMode.ConcurrentWrite => "concurrent-write",
        LockMode.ProtectedRead => "read",
        LockMode.ProtectedWrite => "write",
        LockMode.Exclusive => "exclusive",
        _ => "unknown",
    };

    private static string GetNodeName(uint node, Dictionary<uint, string> names) => names.GetValueOrDefault(node, $"#{node}");
}
