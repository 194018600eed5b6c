using System.Globalization;
using System.Xml;
using System.Xml.Linq;

namespace Membership.Settings.Drbd;

/// <summary>The configuration of one DRBD resource, as <c>drbdadm dump-xml</c> prints it.</summary>
public sealed class DrbdResourceFile
{
    public const string HandlerName = "drbd-fence-peer";

    /// <summary>The keeper's directory under systemd, in which the handler looks unless it is given another.</summary>
    public const string DefaultKeeperDirectory = "/run/membership-keeper";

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

    /// <summary>Returns the options that lack their safe value.</summary>
    public List<DrbdOption> ListUnsafeOptions() =>
        [.. DrbdOption.Required.Where(option => !FindValues(option.Name).DefaultIfEmpty(option.Default).All(option.IsSafe))];

    /// <summary>Returns the options that switch off flushes although a disk of the host has a volatile write cache.</summary>
    public List<DrbdOption> ListSkippedFlushes(string host) =>
        DrbdOption.ListSkippedFlushes(FindValues, ListVolumes(host));

    /// <summary>Returns the changes without which DRBD could lose an acknowledged write, as lines of its configuration.</summary>
    /// <param name="keeperDirectory">The directory in which the handler must look, or null if it is not known.</param>
    public List<string> ListRequiredChanges(string? keeperDirectory)
    {
        var changes = ListUnsafeOptions().ConvertAll(static option => option.Line);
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
               volume.Element("disk")?.Value ?? "",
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
