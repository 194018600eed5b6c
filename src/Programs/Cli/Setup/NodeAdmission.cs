using System.Net;
using System.Security.Cryptography;
using Membership.Changes.Editing;
using Membership.Cli.Access;
using Membership.Cli.Configuration;
using Membership.Cli.Status;
using Membership.Configuration;
using Membership.Settings;

namespace Membership.Cli.Setup;

/// <summary>The inviting side for a node. The node gets its votes only once it is in the view, so a failed join costs no quorum.</summary>
internal sealed class NodeAdmission
{
    private const string AbsenceConsequence = "it could not rejoin without knowing the new node's address";

    private readonly CommandContext _context;
    private readonly ClusterEditor _cluster;
    private readonly ulong _votes;

    /// <summary>The only node that this invitation admits: the one that the operator named, or the one that it has added.</summary>
    private string? _name;
    private bool _isPrepared;

    private NodeAdmission(CommandContext context, ClusterEditor cluster, string? name, ulong votes) =>
        (_context, _cluster, _name, _votes) = (context, cluster, name, votes);

    /// <summary>The node moves to the joining host, whatever addresses that has.</summary>
    public bool IsReplacement { get; set; }

    /// <summary>Throws if the cluster cannot admit the node in its present state.</summary>
    public static NodeAdmission Create(CommandContext context, ClusterEditor cluster, SettledCluster present, string? name, ulong votes)
    {
        if (name is not null && present.File.FindNode(name) is { } node)
        {
            if (present.IsPresent(name) && node.Votes != 0) throw CreateRunningError(name);
        }
        else if (present.File.QuorumMode == "two-node")
            throw SetupReports.Fail("quorum.mode is two-node, which allows no third node", "first set mode: majority with mbr config edit");
        else present.RequireAllVoters(AbsenceConsequence);
        if (FindUnfinishedJoin(present, name) is { } unfinished) context.ReportProgress($"warning: {unfinished.Message}; {unfinished.Fix}");
        return new NodeAdmission(context, cluster, name, votes);
    }

    /// <inheritdoc cref="JoinHandler"/>
    public async Task<JoinReply> HandleAsync(JoinRequest request, string fingerprint, CancellationToken cancellationToken)
    {
        HostOptions.RequireName("--name", request.Name);
        if ((_name ?? request.Name) != request.Name)
            throw SetupReports.Fail($"the invitation is for {_name}, not for {request.Name}", $"join with --name {_name}");
        return request.Step switch
        {
            JoinStep.Prepare => await PrepareAsync(request, cancellationToken),
            JoinStep.Complete when _isPrepared => await CompleteAsync(request, cancellationToken),
            _ => throw SetupReports.Fail("the request is out of order", "repeat mbr cluster join"),
        };
    }

    private async Task<JoinReply> PrepareAsync(JoinRequest request, CancellationToken cancellationToken)
    {
        var present = await _cluster.ReadSettledAsync(cancellationToken);
        var keys = KeyFileEntry.Parse(present.File.KeyFile, await _cluster.ReadKeysAsync(cancellationToken));
        if (request.IsConfigured && !keys.Any(key =>
            CryptographicOperations.FixedTimeEquals(HMACSHA256.HashData(key.Secret, request.Secret), request.KeyProof)))
            throw SetupReports.Fail(
                $"{request.Name} has the files of another cluster", "run mbr cluster leave --force on it");

        _context.ReportProgress($"adding {request.Name}");
        present = await _cluster.EditAsync(
            current => RequireRecognized(AddNode(current, request), request), () => _name = request.Name,
            current => FindUnfinishedJoin(current, request.Name), cancellationToken);
        _isPrepared = true;
        // A node in the view receives its files from the ring.
        if (present.IsPresent(request.Name)) return await CompleteAsync(request, cancellationToken);
        _context.ReportProgress(
            $"sending the files to {request.Name}; if the join is interrupted, continue with: mbr cluster invite --node {request.Name}");
        var bundle = await _cluster.ReadBundleAsync(present, cancellationToken);
        return new JoinReply(Node: new NodeFiles(
            present.State.Desired.Version, present.State.Desired.Digest, bundle.File.ToByteArray(),
            bundle.Secrets.ToDictionary(static secret => secret.Key, static secret => secret.Value.ToByteArray()),
            await _cluster.ReadKeysAsync(cancellationToken)));
    }

    private ClusterFile? AddNode(SettledCluster present, JoinRequest request)
    {
        var (name, file) = (request.Name, present.File);
        if (file.FindNode(name) is not { } node)
        {
            present.RequireAllVoters(AbsenceConsequence);
            // Joins take turns: a node that has received its files could not enter a ring with a node that those files lack.
            if (!file.Nodes.All(other => present.IsPresent(other.Name))) return null;
            return file.WithNode(name, ChooseLinks(present, request), present.State.HighestNodeId);
        }

        if (present.IsPresent(name) && !request.IsConfigured) throw CreateRunningError(name);
        if (_name is null)
            throw SetupReports.Fail(
                $"the cluster already has a node {name}", $"join with another --name, or use a token of mbr cluster invite --node {name}");
        var hasOtherLinks = FindForeignAddress(node.Links, request) is not null
            || (request.Addresses.Count > 0 && !NodeAddressParser.Read(name, request.Addresses, [node]).SequenceEqual(node.Links));
        if (IsReplacement) return file.WithOtherHost(name, hasOtherLinks ? ChooseLinks(present, request) : node.Links);
        if (hasOtherLinks)
            throw SetupReports.Fail(
                $"{name} is configured with other addresses ({string.Join(", ", node.Links)})",
                $"to move it to this host, use a token of mbr node replace {name}");
        return file;
    }

    /// <summary>The joining host checks this too, but only when it has its files, and so after the node was added.</summary>
    private static ClusterFile? RequireRecognized(ClusterFile? file, JoinRequest request)
    {
        if (file is null || request.HostName is not { } host) return file;
        var addresses = request.HostAddresses.Select(static text => IPAddress.TryParse(text, out var address) ? address : null);
        var found = LocalNodeDetector.FindName(
            [.. file.Nodes.Select(static node => (node.Name, node.Links))], host, [.. addresses.OfType<IPAddress>()]);
        return found == request.Name ? file : throw HostSetup.CreateUnrecognizedError(request.Name);
    }

    private IReadOnlyList<LinkAddress> ChooseLinks(SettledCluster present, JoinRequest request)
    {
        var addresses = request.Addresses.Count > 0 ? request.Addresses : AddressChooser.ChooseForJoiningNode(
            present.Self.Links, _context.Host.InspectLocalHost().Addresses, request.HostAddresses);
        var links = NodeAddressParser.Read(request.Name, addresses, [.. present.File.Nodes.Where(node => node.Name != request.Name)]);
        return FindForeignAddress(links, request) is { } foreign
            ? throw SetupReports.Fail($"{foreign} is not an address of {request.Name}", "correct --address")
            : links;
    }

    private static CliException? FindUnfinishedJoin(SettledCluster present, string? name) =>
        present.File.Nodes.FirstOrDefault(
            node => node.Votes == 0 && node.Name != name && !present.IsPresent(node.Name)) is { Name: var other }
            ? SetupReports.Fail(
                $"the join of {other} is not complete, and joins take turns",
                $"if it was abandoned, run mbr node remove {other}, or continue it with mbr cluster invite --node {other}")
            : null;

    private async Task<JoinReply> CompleteAsync(JoinRequest request, CancellationToken cancellationToken)
    {
        var name = request.Name;
        _context.ReportProgress($"waiting for {name} to enter the view");
        var present = await _cluster.EditAsync(
            current => GrantVotes(current, name), null, current => ExplainAbsence(current, name), cancellationToken);
        var links = GetNode(present, name).Links.Select(static link => link.ToString());
        string[] oldHost = IsReplacement ? [await KeyRotation.LockOutAsync(_cluster.Client, "the old host", cancellationToken)] : [];
        return new JoinReply(
            Result: new JoinedHost(present.File.Cluster, name, [.. links], [.. oldHost, .. ListWarnings(present, request)]));
    }

    private ClusterFile? GrantVotes(SettledCluster present, string name) =>
        GetNode(present, name) is var node && !present.IsPresent(name) ? null
        : node.Votes == 0 ? present.File.WithVotes(name, _votes)
        : present.File;

    private static CliException? ExplainAbsence(SettledCluster present, string name)
    {
        var ports = present.File.Nodes.SelectMany(static each => each.Links).Select(static link => link.Port).Distinct();
        return present.IsPresent(name) ? null : SetupReports.Fail(
            $"{name} ({string.Join(", ", GetNode(present, name).Links)}) has not entered the view",
            $"check that its daemon runs, and open UDP and TCP port {string.Join(", ", ports)} between all nodes");
    }

    private static IEnumerable<string> ListWarnings(SettledCluster present, JoinRequest request)
    {
        var file = present.File;
        if (file is { TotalVotes: 2, Witness: null, QuorumMode: "majority" } && file.Quorum?.Find("tie_breaker") is null)
            yield return "quorum now needs both nodes. Add a third node (mbr cluster invite) or a witness (mbr cluster invite --witness).";
        if (file.TotalVotes % 2 == 1 && file.Witness?.GetScalarText("algorithm") == "ffsplit")
            yield return "with an odd number of votes the witness has no tie to break. Remove it: mbr witness remove";
        if (file.Nodes.Any(node => file.HasFencing(node.Name)) && !file.HasFencing(request.Name))
            yield return $"{request.Name} cannot be fenced. Add its fence device or watchdog: mbr fence add";
        if (request.Version != VersionCommand.CurrentVersion)
            yield return $"{request.Name} has version {request.Version}, but {present.Self.Name} has {VersionCommand.CurrentVersion}.";
    }

    private static IPAddress? FindForeignAddress(IEnumerable<LinkAddress> links, JoinRequest request) =>
        links.Select(static link => link.Address).OfType<IPAddress>()
            .FirstOrDefault(address => !IPAddress.IsLoopback(address) && !request.HostAddresses.Contains(address.ToString()));

    private static NodeListEntry GetNode(SettledCluster present, string name) =>
        present.File.FindNode(name) ?? throw SetupReports.Fail($"{name} was removed during its join", "repeat mbr cluster join");

    private static CliException CreateRunningError(string name) =>
        SetupReports.Fail($"{name} is a running node of the cluster", "choose another name, or stop that node first");
}
