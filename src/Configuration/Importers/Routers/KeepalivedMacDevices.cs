namespace Membership.Import.Routers;

/// <summary>The macvlan devices that keepalived creates for <c>use_vmac</c>. They no longer exist after the migration.</summary>
internal sealed class KeepalivedMacDevices
{
    private readonly Dictionary<string, string> _parentByName = new(StringComparer.Ordinal);

    /// <param name="lines">The top-level statements.</param>
    public KeepalivedMacDevices(IReadOnlyList<KeepalivedLine> lines)
    {
        var prefix = KeepalivedGlobals.Consume(lines, "vmac_prefix")?.Value ?? "vrrp";
        foreach (var instance in lines.Where(static line => line.Key == "vrrp_instance"))
        {
            if (instance.FindLastChild("use_vmac") is not { } line
                || KeepalivedGlobals.ReadInterfaceName(lines, instance) is not { } parent)
                continue;
            var isNamed = line.Value.Length > 0 && !line.Value.Contains(':', StringComparison.Ordinal);
            _parentByName.TryAdd(isNamed ? line.Value : $"{prefix}.{instance.FindLastChild("virtual_router_id")?.Value}", parent);
        }
    }

    /// <summary>Returns the interface on which keepalived creates the device, or null if the name is not that of such a device.</summary>
    public string? FindParent(string? name) => name is null ? null : _parentByName.GetValueOrDefault(name);
}
