using System.Net;
using System.Numerics;
using Membership.Links;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>The result of parsing a configuration file: its errors and warnings, and the configuration if there are no errors.</summary>
public sealed record ConfigurationResult(
    ClusterConfiguration? Configuration, IReadOnlyList<ConfigurationError> Errors, IReadOnlyList<ConfigurationWarning> Warnings)
{
    /// <summary>The origin of a valid file that the running daemon has reloaded; otherwise null.</summary>
    public Quorum.FileOrigin? Origin { get; init; }

    /// <summary>True if the file could not be read. The only error gives the reason.</summary>
    public bool IsUnreadable { get; init; }

    /// <summary>The warning about a value that was copied from redacted output. Such a file starts a daemon, but is not applied.</summary>
    public ConfigurationError? MissingPassword { get; init; }
}

/// <summary>Parses and validates a configuration file into a <see cref="ClusterConfiguration"/>. Reports all errors in one pass.</summary>
/// <remarks>
/// The keys, with their ranges and defaults, come from <see cref="ConfigurationKeys"/>. This class adds the rules between them.
/// </remarks>
public sealed partial class ConfigurationReader
{
    /// <summary>The maximum length of a Unix socket path in bytes (sun_path minus the terminating zero).</summary>
    public const int SocketPathBytesMax = 107;

    /// <summary>The minimum payload of a full frame in bytes, for any path MTU.</summary>
    /// <remarks>
    /// A member sends only while at most half of the frame window is in flight. One token visit must fit into the other half, or members
    /// would have to drop frames.
    /// </remarks>
    private const int FrameBytesMin = 512;

    private readonly ConfigurationErrorList _errors;
    private readonly IReadOnlyDictionary<string, FenceAgentQueryResult>? _fenceAgentResults;
    private readonly string _directory;
    private readonly string _file;

    private ConfigurationReader(string file, ConfigurationErrorList errors, IReadOnlyDictionary<string, FenceAgentQueryResult>? agents)
    {
        _errors = errors;
        _fenceAgentResults = agents;
        _file = Path.GetFullPath(file);
        _directory = Path.GetDirectoryName(_file) ?? "/";
    }

    /// <summary>
    /// Reads and parses a configuration file. If <paramref name="self"/> is not null, the file must contain a node with that name.
    /// </summary>
    /// <param name="agents">The metadata of the locally installed fence agents, or null to skip the validation of agent parameters.</param>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission to read the file was denied.</exception>
    public static ConfigurationResult ReadFile(
        string file, string? self, IReadOnlyDictionary<string, FenceAgentQueryResult>? agents = null) =>
        Read(file, YamlReader.ReadFile(file), self, agents);

    /// <summary>
    /// Parses the contents of a configuration file. <paramref name="file"/> is the path as the operator gave it, and appears in error
    /// messages.
    /// </summary>
    public static ConfigurationResult Read(
        string file, ReadOnlySpan<byte> bytes, string? self, IReadOnlyDictionary<string, FenceAgentQueryResult>? agents = null)
    {
        var errors = new ConfigurationErrorList(file);
        var map = YamlMapBinder.FromFile(bytes, errors, "cluster: web", [.. ConfigurationKeys.Root.Keys.Select(static key => key.Name)]);
        map?.Sections.Add(ConfigurationKeys.Root);
        var result = SecretRedactor.RedactMessages(Read(file, map, errors, self, agents), map?.Map);
        if (SecretRedactor.FindPlaceholder(file, bytes) is { } placeholder)
            result = result with { Warnings = [.. result.Warnings, placeholder], MissingPassword = placeholder };
        return result.Configuration is { } valid ? result with { Configuration = valid with { FileContent = bytes.ToArray() } } : result;
    }

    /// <summary>Validates an already parsed YAML map as if it were the content of the given file.</summary>
    public static ConfigurationResult Read(string file, YamlMap content)
    {
        var errors = new ConfigurationErrorList(file);
        return Read(file, new YamlMapBinder(content, "", errors, ConfigurationKeys.Root), errors, null, null);
    }

    private static ConfigurationResult Read(
        string file,
        YamlMapBinder? map,
        ConfigurationErrorList errors,
        string? self,
        IReadOnlyDictionary<string, FenceAgentQueryResult>? agents)
    {
        var configuration = map is null ? null : new ConfigurationReader(file, errors, agents).BindConfiguration(map, self);
        return new ConfigurationResult(errors.HasNoErrors ? configuration : null, errors.Errors, errors.Warnings);
    }

    private ClusterConfiguration BindConfiguration(YamlMapBinder file, string? self)
    {
        var listed = ReadNodes(file, self);
        var nodes = SharedFenceDevices.DisableAmbiguous([.. listed.OrderBy(static node => node.Id)]);
        var linkCount = nodes.Count == 0 ? 1 : nodes[0].Links.Count;
        var quorum = ReadQuorum(file, nodes);
        var timing = ReadTiming(file);
        WarnOfTwoNodeFencing(file, nodes, quorum);
        var configuration = new ClusterConfiguration
        {
            FilePath = _file,
            ClusterName = ReadName(file, "cluster", "Give the cluster a name, such as cluster: web."),
            KeyFile = ReadKeyFile(file),
            Timing = timing,
            LinkPolicy = file.ReadEnum<LinkPolicy>("link_policy"),
            LinkPriorities = ReadLinkPriorities(file, linkCount),
            DatagramBytesMax = (int)file.ReadSize("datagram_max"),
            Dscp = (int)file.ReadNumber("dscp"),
            Ring = ReadRing(file),
            Quorum = quorum,
            Nodes = nodes,
            NodeOrder = listed.ConvertAll(static node => node.Id),
            Api = ReadApi(file),
            Telemetry = ReadTelemetry(file),
            Alerts = new AlertReader(_directory).Read(file),
            Resources = ReadResources(file, nodes, quorum, timing, out var protection),
            Protection = protection,
            Fencing = ReadFencingSection(file, nodes, timing),
            NodeTable = new NodeTable(nodes.Count == 0 || !_errors.HasNoErrors ? [new NodeId(1)] : nodes.Select(n => n.Id)),
        };
        ShortTimingCheck.Warn(file, configuration);
        return configuration with { LinkRates = LinkRateReader.Read(file, configuration, _errors) };
    }

    public static string ReadName(YamlMapBinder map, string key, string remedy)
    {
        map.Require(key, remedy);
        if (map.ReadString(key, NameSyntax, remedy) is not { } text) return "";
        if (!IsValidName(text)) map.AddError(key, $"is {Printable.Quote(text)}, but must be {NameSyntax}. {remedy}");
        return text;
    }

    public const string NameSyntax = "1 to 63 letters, digits, dots, dashes or underscores, starting with a letter or digit";

    public static bool IsValidName(string text) =>
        text.Length is >= 1 and <= 63 && char.IsAsciiLetterOrDigit(text[0])
        && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_');

    private string ReadKeyFile(YamlMapBinder file)
    {
        const string Remedy =
            "Set it to the path of the cluster's key file, relative to the configuration file, such as key_file: web.key.";
        file.Require("key_file", Remedy);
        return file.ReadFilePath("key_file", _directory, Remedy) ?? "";
    }

    private TimingConfiguration ReadTiming(YamlMapBinder file)
    {
        if (file.Find("timing") is not YamlMap)
        {
            var profile = file.ReadWord("timing");
            return TimingConfiguration.Profiles.First(each => each.Profile == profile);
        }

        var map = file.ReadSection("timing", "")!;   // not null: timing is a map
        var errorsBefore = _errors.Errors.Count;
        var token = map.ReadDuration("token");
        var (consensus, linkDown) = (map.ReadDuration("consensus", token * 1.2), map.ReadDuration("link_down", token * 0.6));
        if (_errors.Errors.Count > errorsBefore) return TimingConfiguration.Lan;
        if (consensus < token * 1.2)
            map.AddError(
                "consensus",
                $"is {Units.Format(consensus)}, below 1.2 x token ({Units.Format(token * 1.2)}). "
                + $"Raise it, or delete the line (default 1.2 x token).");
        if (linkDown > token * 0.75)
            map.AddError(
                "link_down",
                $"is {Units.Format(linkDown)}, above 0.75 x token ({Units.Format(token * 0.75)}). "
                + $"Lower it, or delete the line (default 0.6 x token).");
        var timing = new TimingConfiguration(TimingConfiguration.CustomProfileName, token, consensus, linkDown);
        var grace = TimeSpan.FromMilliseconds(map.ReadMilliseconds("grace", timing.DefaultGrace));   // the keeper counts milliseconds
        return grace == timing.DefaultGrace ? timing : timing with { CustomGrace = grace };
    }

    private static int[] ReadLinkPriorities(YamlMapBinder file, int linkCount)
    {
        var items = file.ReadList("link_priorities", "List one number per link, such as [2, 1].");
        int[] priorities = [.. items.Select((item, i) => (int)file.ReadNumber(item, $"link_priorities[{i}]", 0, 255, 1))];
        if (priorities.Length != 0 && priorities.Length != linkCount)
            file.AddError(
                "link_priorities",
                $"has length {priorities.Length}, but the number of links is {linkCount}. List one number per link, starting with link A.");
        return priorities;
    }

    private RingConfiguration ReadRing(YamlMapBinder file)
    {
        var map = file.ReadSection("ring", "Use a value such as ring: { post_token: 64KiB }, or delete the line.")
            ?? new YamlMapBinder(new YamlMap([], 0, 0), "ring", _errors, RingKeys.Ring);
        var errorsBefore = _errors.Errors.Count;
        var ring = new RingConfiguration(
            (int)map.ReadSize("message_max"), (int)map.ReadSize("queue"), (int)map.ReadSize("window"), (int)map.ReadSize("visit"),
            (int)map.ReadSize("post_token"), (int)map.ReadNumber("window_frames"));
        if (_errors.Errors.Count > errorsBefore) return ring;
        if (ring.VisitBytes > ring.WindowBytes)
            map.AddError(
                "visit",
                $"is {Units.Format(ring.VisitBytes)}, above window ({Units.Format(ring.WindowBytes)}). Lower it, or raise window.");
        if (ring.PostTokenBytes > ring.VisitBytes)
            map.AddError(
                "post_token",
                $"is {Units.Format(ring.PostTokenBytes)}, above visit ({Units.Format(ring.VisitBytes)}). Lower it, or raise visit.");
        if (ring.QueueBytesMax < ring.MessageBytesMax)
            map.AddError(
                "queue",
                $"is {Units.Format(ring.QueueBytesMax)}, below message_max ({Units.Format(ring.MessageBytesMax)}). "
                + $"Raise it, or lower message_max.");
        if ((ring.WindowFrames & (ring.WindowFrames - 1)) != 0)
            map.AddError("window_frames", $"is {ring.WindowFrames}, but must be a power of two. Example: 16384.");
        else if (ring.VisitBytes / FrameBytesMin > ring.WindowFrames / 2)
            map.AddError(
                "window_frames",
                $"is {ring.WindowFrames}, which is too small: one token visit of {Units.Format(ring.VisitBytes)} could fill more than half "
                + $"of the window. Use at least {BitOperations.RoundUpToPowerOf2((uint)(ring.VisitBytes / FrameBytesMin * 2))}, "
                + $"or lower visit.");
        return ring;
    }

    private ApiConfiguration ReadApi(YamlMapBinder file)
    {
        const string Remedy = "Use a value such as api: { socket: /run/membership/api.sock }, or delete the line.";
        if (file.ReadSection("api", Remedy) is not { } map)
            return new ApiConfiguration(null, null, null) { Tls = ReadTls(null), Roles = [] };
        var (socket, tcp) = (ReadSocket(map), ReadTcp(map));
        var page = map.ReadString("page", "an address and port", "Example: 127.0.0.1:7800.");
        IPEndPoint? at = null;
        if (page is not null && !(NodeAddress.TryParseEndPoint(page, out at) && at.Port != 0))
            map.AddError("page", $"is {Printable.Quote(page)}, but must be an address and port. Example: 127.0.0.1:7800.");
        else if (at is not null && !IPAddress.IsLoopback(at.Address))
            map.AddWarning(
                WarningKind.OpenPage, "page",
                $"is {at}, which is not a loopback address: anyone who can reach it can read metrics and health. "
                + $"Use 127.0.0.1:{at.Port}, or restrict access to a management network.");
        return new ApiConfiguration(socket, tcp, at)
        {
            PageDetailLevel = map.ReadEnum<PageDetailLevel>("page_shows"),
            PageHostNames = ReadPageHosts(map),
            Login = ReadLogin(map),
            Tls = ReadTls(map),
            AllowsTls12 = map.ReadFlag("allow_tls12"),
            LockLeaseMax = map.ReadDuration("lock_lease_max"),
            Roles = ReadRoles(map, tcp is not null),
        };
    }
}
