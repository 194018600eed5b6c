using System.Globalization;
using Membership.Import.Balancers;

namespace Membership.Import.Routers;

/// <summary>Turns virtual routers and balancers into resources with unique names.</summary>
internal sealed class RouterResourceBuilder(bool isTwoNode)
{
    private readonly HashSet<string> _names = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string> _nameByAddress = new(StringComparer.Ordinal);

    /// <summary>The resources so far.</summary>
    public List<ImportedResource> Resources { get; } = [];

    /// <summary>Adds the virtual IPs, routes, rules and notify scripts of routers that share a node, in that order.</summary>
    /// <param name="group">The routers. The first has the probes of all.</param>
    public void AddGroup(IReadOnlyList<VirtualRouter> group, VirtualIpPreference preference)
    {
        List<ImportedResource> addresses = [.. group.SelectMany(CreateAddresses)];
        List<ImportedResource> members =
        [
            .. addresses,
            .. group.SelectMany(router => router.Routes.Select(route =>
                Create(router.Name, "-route", "route", route.Origin).WithSettings([.. route.Settings]))),
            .. group.SelectMany(static router => router.Hooks.Select(hook => (router.Name, Hook: hook)))
                .OrderByDescending(static each => each.Hook.IsRule).Select(each => CreateHook(each.Name, each.Hook)),
        ];
        var first = members[0] with { SourceLines = [.. members[0].SourceLines.Prepend(group[0].Origin).Distinct()] };
        Add(first.WithSettings([.. ListPlacement(group[0], preference)]));

        // Beside foreign routers, nothing may start before the election has been won.
        var areIndependent = addresses.Count > 0 && group.All(static router => router.Advertisement is null);
        foreach (var (index, member) in members.Index().Skip(1))
        {
            var leader = member.Settings.FirstOrDefault(static setting => setting is ("vrrp", ['"', ..])).Value
                ?? ImportedConfiguration.Quote(areIndependent || index < addresses.Count ? first.Name : members[index - 1].Name);
            Add(member.WithSettings((areIndependent ? "same_node_as" : "with", leader)));
        }
    }

    /// <summary>Adds a balancer. Its address must have been added.</summary>
    public void AddBalancer(ImportedBalancer balancer)
    {
        var address = _nameByAddress[balancer.Address.ToString()];
        Add(Create(address, $"-lb{balancer.Port}", "balancer", balancer.Origin)
            .WithSettings([("with", ImportedConfiguration.Quote(address)), .. balancer.Settings]));
    }

    private IEnumerable<ImportedResource> CreateAddresses(VirtualRouter router)
    {
        string? advertiser = null;
        foreach (var address in router.Addresses)
        {
            var resource = Create(router.Name, "", "ip", address.Origin)
                .WithSettings(("address", ImportedConfiguration.Quote(address.Text)));
            _nameByAddress[address.WithoutPrefixLength] = resource.Name;
            if (address.Interface is { } name) resource = resource.WithSettings(("interface", ImportedConfiguration.Quote(name)));
            if (address.Label is { } label) resource = resource.WithSettings(("label", ImportedConfiguration.Quote(label)));
            if (advertiser is not null && address.IsAdvertised)
                resource = resource.WithSettings(("vrrp", ImportedConfiguration.Quote(advertiser)));
            else if (address.Mac is { } mac) resource = resource.WithSettings(("mac", ImportedConfiguration.Quote(mac)));
            if (advertiser is null && router.Advertisement is { } advertisement)
                (resource, advertiser) = (WithAdvertisement(resource, advertisement, router.Election), resource.Name);
            yield return resource;
        }
    }

    private ImportedResource CreateHook(string router, VirtualIpHook hook)
    {
        var resource = Create(router, hook.IsRule ? "-rule" : "-notify", "hook", hook.Origin)
            .WithSettings([.. ListCommand("started", hook.Started), .. ListCommand("stopped", hook.Stopped)]);
        resource = resource.WithSettings([.. ListCommand("faulted", hook.Faulted), .. hook.Account.ListSettings()]);
        if (hook.OnStandby) resource = resource.WithSettings(("on_standby", "true"));
        if (hook.RunOn is { } nodes) resource = resource.WithSettings(("run_on", ImportedConfiguration.FormatList(nodes)));
        return hook.IsRule ? resource : resource.WithSettings(("wait", "false"));
    }

    private static ImportedResource WithAdvertisement(
        ImportedResource resource, ImportedAdvertisement advertisement, IReadOnlyList<(string Key, string Value)> election)
    {
        if (advertisement.Password is { } password)
        {
            var secret = new ImportedSecret($"{advertisement.Key}-{resource.Name}.secret", password);
            resource = resource with { Secrets = [secret] };
            election = [.. election, ("secret_file", ImportedConfiguration.Quote(secret.File))];
        }
        return resource.WithSettings((advertisement.Key, ImportedConfiguration.FormatMap(election)));
    }

    private static IEnumerable<(string Key, string Value)> ListPlacement(VirtualRouter router, VirtualIpPreference preference)
    {
        if (preference.PreferredNodes.Count > 0)
        {
            yield return ("prefer", ImportedConfiguration.FormatList(preference.PreferredNodes));
            yield return ("failback", preference.Failback);
        }
        if (router.Probes.Count > 0) yield return ("probes", ImportedProbe.FormatList(router.Probes));
        if (router.Probes is [{ Tolerance: > 0 and var tolerance }, ..]) yield return ("probe_tolerance", $"{tolerance}");
    }

    private static IEnumerable<(string Key, string Value)> ListCommand(string key, IReadOnlyList<string>? command) =>
        command is null ? [] : [(key, ImportedConfiguration.FormatList(command))];

    private ImportedResource Create(string stem, string suffix, string type, ImportSourceLine origin)
    {
        var name = ImportRules.ToResourceName(stem, "address", 50) + suffix;
        var unique = name;
        for (var number = 2; !_names.Add(unique); number++) unique = string.Create(CultureInfo.InvariantCulture, $"{name}-{number}");
        return new ImportedResource(unique, type) { SourceLines = [origin] };
    }

    private void Add(ImportedResource resource) => Resources.Add(isTwoNode ? resource.WithSettings(("split", "serve-both")) : resource);
}
