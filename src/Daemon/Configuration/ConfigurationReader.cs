using System.Net;
using System.Numerics;
using Membership.Links;

namespace Membership.Daemon.Configuration;

/// <summary>The result of parsing a configuration file: its errors and warnings, and the configuration if there are no errors.</summary>
internal sealed record ConfigurationResult(ClusterConfiguration? Configuration, IReadOnlyList<Mistake> Mistakes, IReadOnlyList<Mistake> Warnings);

/// <summary>Parses and validates a configuration file into a <see cref="ClusterConfiguration"/>. Reports all errors in one pass.</summary>
/// <remarks>docs/operating/configuration.md gives each option's default, unit and range, and the effects of setting it too low or too high.</remarks>
internal sealed partial class ConfigurationReader
{
    /// <summary>The maximum length of a Unix socket path in bytes (sun_path minus the terminating zero).</summary>
    public const int SocketPathBytesMax = 107;

    /// <summary>The minimum payload of a full frame in bytes, for any path MTU.</summary>
    /// <remarks>A member sends only while at most half of the frame window is in flight. One token visit must fit into the other half, or members would have to drop frames.</remarks>
    private const int FrameBytesMin = 512;

    /// <summary>The upper limit for <c>datagram_max</c>: the number of bytes that the link layer accepts in one batch.</summary>
    private const int DatagramBytesLimit = 65000;

    private static readonly string[] Keys =
        ["cluster", "key_file", "timing", "link_policy", "link_priorities", "datagram_max", "ring", "quorum", "nodes", "fencing", "api", "telemetry", "resources"];

    private readonly MistakeList _mistakes;
    private readonly IReadOnlyDictionary<string, AgentAnswer>? _agents;
    private readonly string _directory;
    private readonly string _file;

    private ConfigurationReader(string file, MistakeList mistakes, IReadOnlyDictionary<string, AgentAnswer>? agents)
    {
        _mistakes = mistakes;
        _agents = agents;
        _file = Path.GetFullPath(file);
        _directory = Path.GetDirectoryName(_file) ?? "/";
    }

    /// <summary>Reads and parses a configuration file. If <paramref name="self"/> is not null, the file must contain a node with that name.</summary>
    /// <param name="agents">The metadata of the locally installed fence agents, or null to skip the validation of agent parameters.</param>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission to read the file was denied.</exception>
    public static ConfigurationResult ReadFile(string file, string? self, IReadOnlyDictionary<string, AgentAnswer>? agents = null) => Read(file, YamlReader.ReadFile(file), self, agents);

    /// <summary>Parses the contents of a configuration file. <paramref name="file"/> is the path as the operator gave it, and appears in error messages.</summary>
    public static ConfigurationResult Read(string file, ReadOnlySpan<byte> bytes, string? self, IReadOnlyDictionary<string, AgentAnswer>? agents = null)
    {
        var mistakes = new MistakeList(file);
        return Read(file, MapBinder.OfFile(bytes, mistakes, "cluster: web", Keys), mistakes, self, agents);
    }

    /// <summary>Validates an already parsed YAML map as if it were the content of the given file.</summary>
    public static ConfigurationResult Read(string file, YamlMap content)
    {
        var mistakes = new MistakeList(file);
        return Read(file, new MapBinder(content, "", mistakes, Keys), mistakes, null, null);
    }

    private static ConfigurationResult Read(string file, MapBinder? map, MistakeList mistakes, string? self, IReadOnlyDictionary<string, AgentAnswer>? agents)
    {
        var configuration = map is null ? null : new ConfigurationReader(file, mistakes, agents).Bind(map, self);
        return new ConfigurationResult(mistakes.IsEmpty ? configuration : null, mistakes.Mistakes, mistakes.Warnings);
    }

    private ClusterConfiguration Bind(MapBinder file, string? self)
    {
        var nodes = ReadNodes(file, self);
        var linkCount = nodes.Count == 0 ? 1 : nodes[0].Links.Count;
        var quorum = ReadQuorum(file, nodes);
        var timing = ReadTiming(file);
        WarnOfPair(file, nodes, quorum);
        return new ClusterConfiguration
        {
            File = _file,
            Cluster = ReadName(file, "cluster", "Give the cluster a name, such as cluster: web."),
            KeyFile = ReadKeyFile(file),
            Timing = timing,
            LinkPolicy = file.Choice("link_policy", LinkPolicy.Passive, ("passive", LinkPolicy.Passive), ("active", LinkPolicy.Active), ("round-robin", LinkPolicy.RoundRobin)),
            LinkPriorities = ReadPriorities(file, linkCount),
            DatagramBytesMax = (int)file.Size("datagram_max", 1232, DatagramBytesLimit, 8952),
            Ring = ReadRing(file),
            Quorum = quorum,
            Nodes = nodes,
            Api = ReadApi(file),
            Telemetry = ReadTelemetry(file),
            Resources = ReadResources(file, nodes, quorum),
            Fencing = ReadFencing(file, nodes, timing),
            Table = new NodeTable(nodes.Count == 0 || !_mistakes.IsEmpty ? [new NodeId(1)] : nodes.Select(n => n.Id)),
        };
    }

    internal static string ReadName(MapBinder map, string key, string remedy)
    {
        map.Require(key, remedy);
        if (map.Text(key, NameForm, remedy) is not { } text) return "";
        if (!IsName(text)) map.Add(key, $"is {Printable.Value(text)}, but must be {NameForm}. {remedy}");
        return text;
    }

    internal const string NameForm = "1 to 63 letters, digits, dots, dashes or underscores, starting with a letter or digit";

    internal static bool IsName(string text) =>
        text.Length is >= 1 and <= 63 && char.IsAsciiLetterOrDigit(text[0]) && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_');

    private string ReadKeyFile(MapBinder file)
    {
        const string Remedy = "Set it to the path of the cluster's key file, relative to the configuration file, such as key_file: web.key.";
        file.Require("key_file", Remedy);
        return file.File("key_file", _directory, Remedy) ?? "";
    }

    private TimingConfiguration ReadTiming(MapBinder file)
    {
        if (file.Find("timing") is not YamlMap)
            return file.Choice("timing", TimingConfiguration.Lan, ("fast", TimingConfiguration.Fast), ("lan", TimingConfiguration.Lan), ("wan", TimingConfiguration.Wan));
        var map = file.Map("timing", "", "token", "consensus", "link_down")!;   // the check above ensures that timing is a map
        var before = _mistakes.Mistakes.Count;
        var token = map.Duration("token", TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(60), TimingConfiguration.Lan.Token);
        var consensus = map.Duration("consensus", TimeSpan.FromMilliseconds(60), TimeSpan.FromSeconds(120), token * 1.2);
        var linkDown = map.Duration("link_down", TimeSpan.FromMilliseconds(30), TimeSpan.FromSeconds(45), token * 0.6);
        if (_mistakes.Mistakes.Count > before) return TimingConfiguration.Lan;
        if (consensus < token * 1.2)
            map.Add("consensus", $"is {Units.Text(consensus)}, below 1.2 x token ({Units.Text(token * 1.2)}). Raise it, or delete the line (default 1.2 x token).");
        if (linkDown > token * 0.75)
            map.Add("link_down", $"is {Units.Text(linkDown)}, above 0.75 x token ({Units.Text(token * 0.75)}). Lower it, or delete the line (default 0.6 x token).");
        return new TimingConfiguration(TimingConfiguration.Custom, token, consensus, linkDown);
    }

    private static int[] ReadPriorities(MapBinder file, int linkCount)
    {
        var items = file.List("link_priorities", "List one number per link, such as [2, 1].");
        int[] priorities = [.. items.Select((item, i) => (int)file.Number(item, $"link_priorities[{i}]", 0, 255, 1))];
        if (priorities.Length != 0 && priorities.Length != linkCount)
            file.Add("link_priorities", $"has length {priorities.Length}, but the number of links is {linkCount}. List one number per link, starting with link A.");
        return priorities;
    }

    private RingConfiguration ReadRing(MapBinder file)
    {
        var fallback = new Totem.TotemOptions { Nodes = new NodeTable([new NodeId(1)]), Self = new NodeId(1) };
        var defaults = new RingConfiguration(fallback.MessageBytesMax, fallback.QueueBytesMax, fallback.WindowBytes, fallback.VisitBytes, fallback.PostTokenBytes, fallback.WindowFrames);
        if (file.Map("ring", "Use a value such as ring: { post_token: 64KiB }, or delete the line.", "message_max", "queue", "window", "visit", "post_token", "window_frames") is not { } map) return defaults;
        var before = _mistakes.Mistakes.Count;
        var ring = new RingConfiguration(
            (int)map.Size("message_max", 1024, 16 << 20, defaults.MessageBytesMax),
            (int)map.Size("queue", 64 << 10, 256 << 20, defaults.QueueBytesMax),
            (int)map.Size("window", 16 << 10, 16 << 20, defaults.WindowBytes),
            (int)map.Size("visit", 8 << 10, 16 << 20, defaults.VisitBytes),
            (int)map.Size("post_token", 0, 16 << 20, defaults.PostTokenBytes),
            (int)map.Number("window_frames", 1024, 1 << 20, defaults.WindowFrames));
        if (_mistakes.Mistakes.Count > before) return defaults;
        if (ring.VisitBytes > ring.WindowBytes)
            map.Add("visit", $"is {Units.Text(ring.VisitBytes)}, above window ({Units.Text(ring.WindowBytes)}). Lower it, or raise window.");
        if (ring.PostTokenBytes > ring.VisitBytes)
            map.Add("post_token", $"is {Units.Text(ring.PostTokenBytes)}, above visit ({Units.Text(ring.VisitBytes)}). Lower it, or raise visit.");
        if (ring.QueueBytesMax < ring.MessageBytesMax)
            map.Add("queue", $"is {Units.Text(ring.QueueBytesMax)}, below message_max ({Units.Text(ring.MessageBytesMax)}). Raise it, or lower message_max.");
        if ((ring.WindowFrames & (ring.WindowFrames - 1)) != 0)
            map.Add("window_frames", $"is {ring.WindowFrames}, but must be a power of two. Example: 16384.");
        else if (ring.VisitBytes / FrameBytesMin > ring.WindowFrames / 2)
            map.Add("window_frames", $"is {ring.WindowFrames}, which is too small: one token visit of {Units.Text(ring.VisitBytes)} could fill more than half of the window. Use at least {BitOperations.RoundUpToPowerOf2((uint)(ring.VisitBytes / FrameBytesMin * 2))}, or lower visit.");
        return ring;
    }

    private ApiConfiguration ReadApi(MapBinder file)
    {
        const string Remedy = "Use a value such as api: { socket: /run/membership/api.sock }, or delete the line.";
        if (file.Map("api", Remedy, "socket", "tcp", "tls", "roles", "page", "page_shows", "page_hosts") is not { } map)
            return new ApiConfiguration(null, null, null) { Tls = ReadTls(null), Roles = [] };
        var (socket, tcp) = (ReadSocket(map), ReadTcp(map));
        var page = map.Text("page", "an address and port", "Example: 127.0.0.1:7800.");
        IPEndPoint? at = null;
        if (page is not null && !(Units.TryEndPoint(page, out at) && at.Port != 0)) map.Add("page", $"is {Printable.Value(page)}, but must be an address and port. Example: 127.0.0.1:7800.");
        else if (at is not null && !IPAddress.IsLoopback(at.Address))
            map.Warn("page", $"is {at}, which is not a loopback address: anyone who can reach it can read metrics and health. Use 127.0.0.1:{at.Port}, or restrict access to a management network.");
        var shows = map.Choice("page_shows", PageShows.Nothing, ("nothing", PageShows.Nothing), ("names", PageShows.Names), ("reasons", PageShows.Reasons));
        return new ApiConfiguration(socket, tcp, at)
        {
            PageShows = shows,
            PageHosts = ReadPageHosts(map),
            Tls = ReadTls(map),
            Roles = ReadRoles(map, tcp is not null),
        };
    }
}
