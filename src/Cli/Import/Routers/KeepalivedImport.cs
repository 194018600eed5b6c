using System.Globalization;
using System.Net;

namespace Membership.Cli.Import.Routers;

/// <summary>Extracts the virtual routers from a keepalived.conf and reports every line that it does not use.</summary>
internal sealed partial class KeepalivedImport
{
    private const string LivePath = "/etc/keepalived/keepalived.conf";
    private const double SkewOfPriority = 256;
    private const int OwnerPriority = 255;
    private const int UsualPriority = 100;

    private readonly IReadOnlyList<KeepalivedLine> _lines;
    private readonly ThisMachine _machine;
    private readonly List<ImportNote> _notes;
    private readonly HashSet<string> _grouped = new(StringComparer.Ordinal);

    private KeepalivedImport(IReadOnlyList<KeepalivedLine> lines, ThisMachine machine, List<ImportNote> notes) => (_lines, _machine, _notes) = (lines, machine, notes);

    /// <summary>Reads the virtual routers from one node's keepalived.conf.</summary>
    public static RouterMachine Run(string file, IReadOnlyList<KeepalivedLine> lines, ThisMachine machine, List<ImportNote> notes) =>
        new(file, new KeepalivedImport(lines, machine, notes).Read()) { Names = Names(file, lines, machine) };

    // Guesses which node a file belongs to. The file at keepalived's default path belongs to this host, and router_id often contains the host name.
    private static string[] Names(string file, IReadOnlyList<KeepalivedLine> lines, ThisMachine machine) =>
        [.. new[] { Path.GetFullPath(file) == LivePath ? machine.HostName : null, lines.FirstOrDefault(static line => line.Key == "global_defs")?.Last("router_id")?.Value }.OfType<string>()];

    private List<VirtualRouter> Read()
    {
        foreach (var line in _lines.Where(static line => line.Key is not ("vrrp_instance" or "vrrp_sync_group")))
            NoteOf(line);
        var routers = _lines.Where(static line => line.Key == "vrrp_instance").Select(ReadInstance).ToList();
        foreach (var group in _lines.Where(static line => line.Key == "vrrp_sync_group"))
            Join(group.Use(), routers);
        KeepalivedLeftovers.Report(_lines, _notes);
        foreach (var router in routers.Where(static router => !IsSomething(router)))
            Tell(NoteKind.Difference, router.Origin, $"{router.Origin.Text}: not imported; it has neither an address nor a notify script");
        return [.. routers.Where(IsSomething)];
    }

    // An instance without an address is still imported if it has notify scripts, which learn from it which node is the master.
    private static bool IsSomething(VirtualRouter router) => router.Addresses.Count > 0 || router.Hooks.Count > 0;

    // A sync group fails over as a unit. Each member is colocated with the previous one, and the first member gets the probes of all members.
    private void Join(KeepalivedLine group, List<VirtualRouter> routers)
    {
        var names = (group.Last("group") ?? group).Lines
            .Where(line => line.Lines.Count == 0 && !line.Key.StartsWith("notify", StringComparison.Ordinal))
            .SelectMany(static line => line.Use().Words).ToList();
        foreach (var line in group.Lines.Where(line => line.Key != "group" && !names.Contains(line.Key)))
            NoteOf(line);
        var all = names.Select(name => routers.Find(router => router.Name == name && _grouped.Add(name))).OfType<VirtualRouter>().ToList();
        if (names.Except(all.Select(static router => router.Name)).ToList() is [_, ..] others)
            Tell(NoteKind.Decision, group.Origin, $"{group.Origin.Text}: not part of the group, "
                + $"because it is not a vrrp_instance or already belongs to an earlier group: {string.Join(", ", others)}");
        if (all.Count == 0)
            return;
        var members = all.Exists(IsSomething) ? all.FindAll(IsSomething) : all[..1];
        var place = routers.FindIndex(members.Contains);
        routers.RemoveAll(members.Contains);
        for (var index = 1; index < members.Count; index++)
            members[index] = members[index] with { Follows = members[index - 1].Name };
        members[0] = members[0] with { Probes = Few(group, Probes(group, all.SelectMany(static router => router.Addresses)).Concat(all.SelectMany(static router => router.Probes))) };
        members[^1] = members[^1] with { Hooks = [.. members[^1].Hooks, .. Hooks(group, "GROUP", 0)] };
        routers.InsertRange(place, members);
    }

    private List<string> Few(KeepalivedLine section, IEnumerable<string> probes)
    {
        var all = probes.Distinct().ToList();
        foreach (var probe in all.Skip(ImportRules.ProbesMax))
            Tell(NoteKind.Decision, section.Origin, $"{probe}: not imported; a resource has at most {ImportRules.ProbesMax} probes");
        return [.. all.Take(ImportRules.ProbesMax)];
    }

    private VirtualRouter ReadInstance(KeepalivedLine instance)
    {
        foreach (var line in instance.Use().Lines)
            NoteOf(line);
        var (interval, priority, isMaster) = (Number(instance.Last("advert_int"), 1), Priority(instance), IsMaster(instance));
        var addresses = Addresses(instance);
        return new VirtualRouter(instance.Value, instance.Last("virtual_router_id")?.Value ?? instance.Value, instance.Origin)
        {
            Addresses = addresses,
            Rank = priority,
            RankText = string.Create(CultureInfo.InvariantCulture, $"priority {priority}"),
            IsFirst = isMaster,
            // Keepalived ignores nopreempt and preempt_delay with state MASTER and for the address owner.
            Preempts = isMaster || instance.Lines.FindLast(static line => line.Key is "nopreempt" or "preempt")?.Use().Key != "nopreempt",
            PreemptDelay = TimeSpan.FromSeconds(isMaster ? 0 : Number(instance.Last("preempt_delay"), 0)),
            Silence = TimeSpan.FromSeconds((3 * interval) + ((SkewOfPriority - Math.Clamp(priority, 1, 254)) / SkewOfPriority * Math.Min(interval, 1))),
            Source = Parse(instance.Last("unicast_src_ip")?.Value ?? instance.Last("mcast_src_ip")?.Value),
            Peers = [.. instance.Entries("unicast_peer").Select(static line => Parse(line.Key)).OfType<IPAddress>()],
            Probes = Few(instance, Probes(instance, addresses)),
            Hooks = [.. Hooks(instance, "INSTANCE", priority)],
        };
    }

    // The state must be exactly MASTER. A missing state is derived from the priority, and a missing priority from the state.
    private static bool IsMaster(KeepalivedLine instance) =>
        instance.Last("state") is { } state ? state.Value == "MASTER" : instance.Last("priority")?.Value == OwnerPriority.ToString(CultureInfo.InvariantCulture);

    private int Priority(KeepalivedLine instance)
    {
        if (instance.Last("priority") is not { } line)
            return instance.Last("state")?.Value == "MASTER" ? OwnerPriority : UsualPriority;
        if (byte.TryParse(line.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var priority) && priority > 0)
            return priority;
        Tell(NoteKind.Difference, line.Origin, $"{line.Origin.Text}: not a number from 1 to {OwnerPriority}, so priority {UsualPriority} is used, as in keepalived");
        return UsualPriority;
    }

    private static IPAddress? Parse(string? text) => text is null ? null : ForeignAddress.Parse(text.Split('/')[0]);   // Some files append a prefix length.

    private List<ServiceAddress> Addresses(KeepalivedLine instance)
    {
        var lines = instance.Entries("virtual_ipaddress", "virtual_ipaddress_excluded");
        // VRRP for IPv6 requires a link-local address, but clients rarely use it.
        var local = lines.FindAll(static line => Parse(line.Key) is { IsIPv6LinkLocal: true });
        if (local.Count < lines.Count)
            foreach (var line in local)
            {
                lines.Remove(line);
                Tell(NoteKind.Decision, line.Origin, $"{line.Key}: link-local addresses do not fail over; clients that use this one as their gateway must switch to another virtual IP");
            }
        var card = CardOf(instance);
        return [.. lines.Select(line => Address(line, card)).OfType<ServiceAddress>().DistinctBy(static address => address.Plain)];   // An address may be listed again with a label.
    }

    private string? CardOf(KeepalivedLine instance) =>
        (instance.Last("interface") ?? _lines.Where(static line => line.Key == "global_defs").Select(static line => line.Last("default_interface")).LastOrDefault(static line => line is not null))?.Value;

    // The format is: address/length brd ADDRESS dev INTERFACE label NAME. Without a prefix length, the address is a host address (/32 or /128).
    private ServiceAddress? Address(KeepalivedLine line, string? card)
    {
        var parts = line.Key.Split('/');
        var (length, why) = ((byte)0, $"{line.Key} is not an IP address; use an address such as 10.0.0.100/24");
        var isWritten = parts.Length == 1 || (parts.Length == 2 && byte.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out length) && length > 0);
        var whole = ForeignAddress.Parse(parts[0])?.GetAddressBytes().Length * 8 ?? 0;
        var address = isWritten ? ImportRules.ServiceAddress(parts[0], length == 0 ? whole : length, out why) : null;
        var device = line.Words.SkipWhile(static word => word != "dev").Skip(1).FirstOrDefault() ?? card;
        if (line.Words.SkipWhile(static word => word != "label").Skip(1).FirstOrDefault() is { } label)
            Tell(NoteKind.Difference, line.Origin, $"{parts[0]}: the label {label} is not imported, so the virtual IP appears in ip address but not in ifconfig {label}");
        var options = line.Words.Where((word, index) => index > 0 && word is not ("dev" or "label")
            && line.Words[index - 1] is not ("dev" or "label")).ToList();
        if (options.Count > 0)
            Tell(NoteKind.Difference, line.Origin, $"{parts[0]}: options that are not imported: {string.Join(' ', options)}");
        if (address is not null && (device is null || ImportRules.IsInterface(device)))
            return new ServiceAddress(address, device, line.Origin);
        Mistake(line.Origin, address is null ? why : $"{device} is not a valid network interface name");
        return null;
    }

    // Parses only the leading digits, as keepalived does. Any trailing text is treated as a comment that lacks its comment character.
    private double Number(KeepalivedLine? line, double fallback)
    {
        if (line is null)
            return fallback;
        var digits = string.Concat(line.Value.TakeWhile(static letter => char.IsAsciiDigit(letter) || letter == '.'));
        if (double.TryParse(digits, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number))
            return number;
        Mistake(line.Origin, $"{line.Origin.Text}: {line.Key} must be followed by a number");
        return fallback;
    }

    private void NoteOf(KeepalivedLine line)
    {
        if (KeepalivedWords.Of(line.Key) is var (kind, reason))
        {
            Tell(kind, line.Origin, $"{line.Origin.Text}: {reason}");
            line.IsReported = true;
        }
        if (line.Key is "vrrp_script")
            NoteOfScript(line);
        if (line.Key is "global_defs" && line.Last("script_user") is { Value: not "root" } user)
            Tell(NoteKind.Difference, user.Origin, $"{user.Origin.Text}: scripts run as root");
    }

    private void Tell(NoteKind kind, OriginalLine at, string text) => _notes.Add(ImportNote.At(at, kind, text));

    private void Mistake(OriginalLine at, string text) => Tell(NoteKind.Mistake, at, text);
}
