using System.Globalization;
using System.Text;

namespace Membership.ResourceTypes;

/// <summary>The kinds of thing that a resource can occupy. The values are replicated, so they are never renumbered.</summary>
public enum ClaimKind : byte
{
    /// <summary>The type and all settings. Two resources with the same definition may be one service under two names.</summary>
    Definition = 0,

    /// <summary>A program with its arguments, whatever its environment.</summary>
    Command = 1,
    MountPoint = 2,

    /// <summary>The name of a container, or the name under which an OCF agent keeps its state.</summary>
    InstanceName = 3,
    Unit = 4,
    Script = 5,
    DataDirectory = 6,

    /// <summary>The name of a block device, which may mean different disks on separate groups of nodes.</summary>
    Device = 7,
    AgentParameters = 8,

    /// <summary>The identity of a file system or disk, which is the same on all nodes.</summary>
    FileSystem = 9,
    Address = 10,
}

/// <summary>The scope in which two instances with a common claim exclude each other.</summary>
public enum ClaimScope
{
    /// <summary>Only until a removed or redefined instance has stopped. Configured resources may share such a claim.</summary>
    Succession,

    /// <summary>On one node.</summary>
    Node,

    /// <summary>On one node, and across nodes if one of them is exclusive and both may run on one node.</summary>
    Service,

    /// <summary>On one node, and across nodes if one of them is exclusive.</summary>
    Storage,

    /// <summary>On all nodes.</summary>
    Cluster,
}

/// <summary>One thing that a running resource occupies.</summary>
/// <param name="Kind">The kind of thing.</param>
/// <param name="Key">A hash of its identity. The identity itself is not kept, because it may contain a secret.</param>
public readonly record struct ResourceClaim(ClaimKind Kind, ulong Key)
{
    private const ulong FnvOffset = 14695981039346656037;
    private const ulong FnvPrime = 1099511628211;

    public ClaimScope Scope => Kind switch
    {
        ClaimKind.Definition or ClaimKind.Command => ClaimScope.Succession,
        ClaimKind.MountPoint or ClaimKind.InstanceName => ClaimScope.Node,
        ClaimKind.FileSystem => ClaimScope.Storage,
        ClaimKind.Address => ClaimScope.Cluster,
        _ => ClaimScope.Service,
    };

    /// <summary>The kind as a noun for messages, as in "both use the same file system".</summary>
    public string Noun => Kind switch
    {
        ClaimKind.Definition => "settings",
        ClaimKind.Command => "command",
        ClaimKind.MountPoint => "mount point",
        ClaimKind.InstanceName => "instance name",
        ClaimKind.Unit => "systemd unit",
        ClaimKind.Script => "script and arguments",
        ClaimKind.DataDirectory => "data directory",
        ClaimKind.Device => "device",
        ClaimKind.AgentParameters => "agent and unique parameters",
        ClaimKind.FileSystem => "file system",
        _ => "address",
    };

    /// <summary>Creates the claim on the thing that the parts identify together.</summary>
    public static ResourceClaim Of(ClaimKind kind, params IEnumerable<string> identity)
    {
        var key = FnvOffset;
        foreach (var value in Encoding.UTF8.GetBytes(string.Join('\0', identity))) key = (key ^ value) * FnvPrime;
        return new ResourceClaim(kind, key);
    }

    /// <summary>Parses the result of <see cref="ToString"/>. Returns null for any other text.</summary>
    public static ResourceClaim? Parse(string text) =>
        text.Split(':') is [var kind, var key] && byte.TryParse(kind, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number <= (byte)ClaimKind.Address
        && ulong.TryParse(key, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var hash)
            ? new ResourceClaim((ClaimKind)number, hash)
            : null;

    /// <inheritdoc/>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{(byte)Kind}:{Key:x16}");
}
