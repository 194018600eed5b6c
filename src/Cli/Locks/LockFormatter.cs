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
          + $"a version without lock support never sends it";

    public static string FormatNode(LockPlace entry, Dictionary<uint, string> names) =>
        $"{GetNodeName(entry.Node, names)}{(entry.Lost ? " (lost)" : "")}";

    /// <summary>Formats a client as <c>node/session</c>, the form used in the output of all lock commands.</summary>
    public static string FormatClient(LockPlace entry, Dictionary<uint, string> names) =>
        $"{GetNodeName(entry.Node, names)}/{entry.Session}";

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
