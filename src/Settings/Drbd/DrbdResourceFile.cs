using System.Globalization;
using System.Xml;
using System.Xml.Linq;

namespace Membership.Settings.Drbd;

/// <summary>Where one volume of a DRBD resource keeps its metadata on a host, as the arguments of <c>drbdmeta</c>.</summary>
public sealed record DrbdVolume(int Minor, string MetadataDevice, string MetadataIndex);

/// <summary>The configuration of one DRBD resource, as <c>drbdadm dump-xml</c> prints it.</summary>
public sealed class DrbdResourceFile
{
    public const string HandlerName = "drbd-fence-peer";

    /// <summary>The keeper's directory under systemd, in which the handler looks unless it is given another.</summary>
    public const string DefaultKeeperDirectory = "/run/membership-keeper";

    /// <summary>Options that have one safe value, with DRBD 8.4's default.</summary>
    private static readonly (string Section, string Option, string Safe, string Default)[] Rules =
    [
        ("net", "protocol", "C", "C"),
        ("disk", "fencing", "resource-and-stonith", "dont-care"),
        ("net", "allow-two-primaries", "no", "no"),
        ("net", "on-congestion", "block", "block"),
        ("net", "after-sb-0pri", "disconnect", "disconnect"),
        ("net", "after-sb-1pri", "disconnect", "disconnect"),
        ("net", "after-sb-2pri", "disconnect", "disconnect"),
        ("options", "auto-promote", "no", "no"),
    ];

    private readonly XElement _resource;
    private readonly XElement? _common;

    private DrbdResourceFile(XElement resource, XElement? common) => (_resource, _common) = (resource, common);

    /// <summary>
    /// Parses the output of <c>drbdadm dump-xml all</c>, after any warnings. Returns null if it does not define the resource.
    /// </summary>
    /// <remarks>The dump of a single resource lacks the common section.</remarks>
    public static DrbdResourceFile? Parse(string output, string resource)
    {
        var start = output.IndexOf("<config", StringComparison.Ordinal);
        try
        {
            using var reader = XmlReader.Create(new StringReader(output[Math.Max(start, 0)..]));
            reader.MoveToContent();
            var root = (XElement)XNode.ReadFrom(reader);
            return root.Elements("resource").FirstOrDefault(each => each.Attribute("name")?.Value == resource) is { } found
                ? new DrbdResourceFile(found, root.Element("common"))
                : null;
        }
        catch (XmlException)
        {
            return null;
        }
    }

    /// <summary>Returns the changes without which DRBD could lose an acknowledged write, as lines of its configuration.</summary>
    /// <param name="keeperDirectory">The directory in which the handler must look, or null if it is not known.</param>
    public List<string> ListRequiredChanges(string? keeperDirectory)
    {
        List<string> changes =
        [
            .. from rule in Rules
               where FindValues(rule.Option).DefaultIfEmpty(rule.Default)
                   .Any(value => !value.Equals(rule.Safe, StringComparison.OrdinalIgnoreCase))
               select $"{rule.Section} {{ {rule.Option} {rule.Safe}; }}",
        ];
        var handler = FindValues("fence-peer").FirstOrDefault()?.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        var isOwnHandler = handler is [var program, .. var rest]
            && Path.GetFileName(program) == HandlerName
            && (keeperDirectory is null || (rest is [var directory] ? directory : DefaultKeeperDirectory) == keeperDirectory);
        var argument = keeperDirectory is null or DefaultKeeperDirectory ? "" : $" {keeperDirectory}";
        if (!isOwnHandler) changes.Add($"handlers {{ fence-peer \"/usr/lib/membership/{HandlerName}{argument}\"; }}");
        if (FindValues("become-primary-on").Count > 0) changes.Add("delete become-primary-on");
        if (_resource.Elements("host").Count() != 2) changes.Add("name exactly two hosts");
        return changes;
    }

    /// <summary>Returns the volumes on a host, or none if the resource does not name that host.</summary>
    public List<DrbdVolume> ListVolumes(string host) =>
    [
        .. from section in _resource.Elements("host")
           where section.Attribute("name")?.Value.Split(' ').Contains(host) == true
           from volume in section.Elements("volume")
           let metadata = volume.Element("meta-disk")
           let isInternal = metadata?.Value is null or "internal"
           select new DrbdVolume(
               int.TryParse(volume.Element("device")?.Attribute("minor")?.Value, CultureInfo.InvariantCulture, out var minor) ? minor : 0,
               (isInternal ? volume.Element("disk") : metadata)?.Value ?? "",
               isInternal ? "internal" : metadata?.Attribute("index")?.Value ?? "flex-external"),
    ];

    /// <summary>Returns an option's values in the resource, which may differ by volume, or else in the common section.</summary>
    private List<string> FindValues(string option) =>
        FindValues(_resource, option) is { Count: > 0 } own ? own : _common is null ? [] : FindValues(_common, option);

    private static List<string> FindValues(XElement parent, string option) =>
    [
        .. from each in parent.Descendants("option")
           where each.Attribute("name")?.Value == option
           select each.Attribute("value")?.Value.Trim('"') ?? "yes",
    ];
}
