using System.Globalization;
using Membership.Import.Balancers;

namespace Membership.Import.Routers;

/// <summary>Turns virtual routers and balancers into resources with unique names.</summary>
internal sealed class RouterResourceBuilder(bool isTwoNode)
{
    private readonly HashSet<string> _names = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string> _lastNameByRouter = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string> _nameByAddress = new(StringComparer.Ordinal);

    /// <summary>The resources so far.</summary>
    public List<ImportedResource> Resources { get; } = [];

    /// <summary>Adds a router's virtual IPs, checks, routes and hooks as one group, in that order.</summary>
    /// <param name="election">The settings of the router's <c>vrrp</c> or <c>carp</c> key, if it has an advertisement.</param>
    public void AddRouter(VirtualRouter router, VirtualIpPreference preference, IReadOnlyList<(string Key, string Value)> election)
    {
        var previous = router.ColocatedWith is { } other ? _lastNameByRouter[other] : null;
        var checks = new Queue<ImportedHealthCheck>(router.HealthChecks);
        void AddToGroup(ImportedResource resource, ImportedHealthCheck? check = null)
        {
            if (previous is null) resource = resource with { SourceLines = [.. resource.SourceLines.Prepend(router.Origin).Distinct()] };
            resource = previous is null
                ? resource.WithSettings([.. ListPlacement(router, preference)])
                : resource.WithSettings(("with", ImportedConfiguration.Quote(previous)));
            Add(resource.WithSettings([.. check?.Settings ?? []]));
            (previous, _lastNameByRouter[router.Name]) = (resource.Name, resource.Name);
        }

        string? advertiser = null;
        foreach (var address in router.Addresses)
        {
            var resource = Create(router.Name, "", "ip", address.Origin)
                .WithSettings(("address", ImportedConfiguration.Quote(address.Text)));
            _nameByAddress[address.WithoutPrefixLength] = resource.Name;
            if (address.Interface is { } name) resource = resource.WithSettings(("interface", ImportedConfiguration.Quote(name)));
            if (advertiser is not null && address.IsAdvertised)
                (resource, previous) = (resource.WithSettings(("vrrp", ImportedConfiguration.Quote(advertiser))), advertiser);
            else if (address.Mac is { } mac) resource = resource.WithSettings(("mac", ImportedConfiguration.Quote(mac)));
            if (advertiser is null && router.Advertisement is { } advertisement)
                (resource, advertiser) = (WithAdvertisement(resource, advertisement, election), resource.Name);
            AddToGroup(resource, address == router.Addresses[0] && checks.TryDequeue(out var first) ? first : null);
        }
        // A resource has one health check, so a hook that does nothing carries each further one. Its failure moves the group.
        foreach (var check in checks)
            AddToGroup(Create(router.Name, "-check", "hook", check.Origin).WithSettings([.. ListCommand("started", ["/bin/true"])]), check);
        foreach (var route in router.Routes)
            AddToGroup(Create(router.Name, "-route", "route", route.Origin).WithSettings([.. route.Settings]));
        foreach (var hook in router.Hooks)
            AddToGroup(Create(router.Name, hook.Suffix, "hook", hook.Origin)
                .WithSettings([.. ListCommand("started", hook.Started), .. ListCommand("stopped", hook.Stopped)]));
    }

    /// <summary>Adds a balancer. Its address must have been added.</summary>
    public void AddBalancer(ImportedBalancer balancer)
    {
        var address = _nameByAddress[balancer.Address.ToString()];
        Add(Create(address, $"-lb{balancer.Port}", "balancer", balancer.Origin)
            .WithSettings([("with", ImportedConfiguration.Quote(address)), .. balancer.Settings]));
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
