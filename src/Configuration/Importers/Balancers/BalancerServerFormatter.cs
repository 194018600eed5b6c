namespace Membership.Import.Balancers;

/// <summary>Formats the servers of a balancer, and the settings that depend on them.</summary>
internal sealed class BalancerServerFormatter(VirtualService service, List<ImportNote> notes)
{
    /// <summary>Formats the commands that are set as the value of <c>notify</c>. Returns no setting if none is.</summary>
    /// <param name="inherited">For a server's commands, the account of the balancer's.</param>
    public static IEnumerable<(string Key, string Value)> FormatNotify(
        IReadOnlyList<(string Event, ImportedCommand Command)> all, ImportedAccount? inherited = null)
    {
        if (all.Count == 0) return [];
        var account = ImportedCommand.FindSharedAccount(all.Select(static each => each.Command));
        var commands = all.Select(each => (each.Event, ImportedConfiguration.FormatList(each.Command.ListWordsUnder(account))));
        return [("notify", ImportedConfiguration.FormatMap([.. commands, .. account.ListSettings(inherited)]))];
    }

    /// <summary>Returns <c>servers</c>. A setting that all servers share is written once, for the balancer.</summary>
    public List<(string Key, string Value)> FormatServers()
    {
        var settings = service.Servers.Select(ListInheritableSettings).ToList();
        var shared = settings[0].FindAll(setting => settings.TrueForAll(each => each.Contains(setting)));
        var inherited = ImportedCommand.FindSharedAccount(service.Notify.Select(static each => each.Command));
        var entries = service.Servers.Select((server, index) => ImportedConfiguration.FormatMap(
        [
            .. FormatTarget(server), ("weight", $"{(int)server.Weight}"), .. settings[index].Except(shared),
            .. FormatNotify(server.Notify, inherited),
        ]));
        return [.. shared, ("servers", $"[{string.Join(", ", entries)}]")];
    }

    /// <summary>Returns the address and the port of a server or of the fallback.</summary>
    public IEnumerable<(string Key, string Value)> FormatTarget(RealServer server)
    {
        var (address, port) = service.GetTarget(server);
        yield return ("address", $"\"{address}\"");
        if (port is not null) yield return ("port", $"{port}");
        else if (server.EndPoint is { Port: > 0 and var own } && service.Ports.Any(each => each != own))
            Report(
                ImportNoteSeverity.Difference, server.Origin,
                $"as under IPVS, packets keep the port that the client chose, so they are not sent to port {own}");
    }

    /// <summary>Returns <c>min_servers</c> for keepalived's quorum, a sum of weights that matters only with a fallback.</summary>
    public IEnumerable<(string Key, string Value)> FormatMinimum(bool hasFallback)
    {
        if (service.Quorum is not var (origin, quorum)) return [];
        var weights = service.Servers.Select(static server => server.Weight).Where(static weight => weight > 0).Order().ToList();
        var (fewest, most) = (CountToReach(quorum, Enumerable.Reverse(weights)), CountToReach(quorum, weights));
        if (most <= 1) return [];
        if (!hasFallback)
        {
            Report(
                ImportNoteSeverity.Difference, origin,
                "not imported, because without a sorry_server the remaining servers kept serving. quorum_down now runs when no server "
                + $"is left; with min_servers: {fewest} it would run as before, but connections would be refused");
            return [];
        }
        if (fewest != most || weights.Sum() < quorum)
            Report(ImportNoteSeverity.Difference, origin, $"min_servers counts servers instead of their weights, so any {fewest} suffice");
        return [("min_servers", $"{fewest}")];
    }

    private static int CountToReach(double quorum, IEnumerable<double> weights)
    {
        var sum = 0.0;
        return weights.TakeWhile(weight => (sum += weight) - weight < quorum).Count();
    }

    private List<(string Key, string Value)> ListInheritableSettings(RealServer server)
    {
        var check = server.Check;
        if (check is { Port: null, Command: null } && service.HasAllPorts)
        {
            Report(ImportNoteSeverity.Decision, check.Origin, "the check has no port, so the server is not checked; add health to it");
            check = null;
        }
        if (check is { Port: null } && BalancerPortAllocator.IsFtp(service)) check = check with { Port = BalancerPortAllocator.FtpPort };
        List<(string Key, string Value)> settings = [("health", check?.Format(notes) ?? "none")];
        if (server.DrainsOnFailure) settings.Add(("on_failure", "drain"));
        return settings;
    }

    private void Report(ImportNoteSeverity kind, ImportSourceLine at, string text) =>
        notes.Add(ImportNote.At(at, kind, $"{at.Text}: {text}"));
}
