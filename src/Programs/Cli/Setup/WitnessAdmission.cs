using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Membership.Changes.Editing;
using Membership.Cli.Access;
using Membership.Settings;
using Membership.Settings.Enrollment;

namespace Membership.Cli.Setup;

/// <summary>The inviting side for a witness. The configuration changes only once this node has reached the running witness.</summary>
internal sealed class WitnessAdmission
{
    private const int DefaultPort = 5403;

    private readonly CommandContext _context;
    private readonly ClusterEditor _cluster;
    private PreparedWitness? _prepared;

    private WitnessAdmission(CommandContext context, ClusterEditor cluster) => (_context, _cluster) = (context, cluster);

    /// <summary>Throws if the cluster cannot admit a witness in its present state.</summary>
    public static WitnessAdmission Create(CommandContext context, ClusterEditor cluster, SettledCluster present)
    {
        RequireSuitable(present);
        return new WitnessAdmission(context, cluster);
    }

    /// <inheritdoc cref="JoinHandler"/>
    public async Task<JoinReply> HandleAsync(JoinRequest request, string fingerprint, CancellationToken cancellationToken) =>
        request.Step switch
        {
            JoinStep.Prepare => await PrepareAsync(request, fingerprint, cancellationToken),
            JoinStep.Complete when _prepared is { } witness => await CompleteAsync(witness, cancellationToken),
            _ => throw SetupReports.Fail("the request is out of order", "repeat mbr cluster join"),
        };

    private static void RequireSuitable(SettledCluster present)
    {
        var file = present.File;
        if (file.QuorumMode != "majority")
            throw SetupReports.Fail($"a witness conflicts with mode: {file.QuorumMode}", "first set mode: majority with mbr config edit");
        if (file.Witness is null && file.TotalVotes % 2 == 1)
            throw SetupReports.Fail(
                $"a witness breaks ties, but the nodes have an odd number of votes ({file.TotalVotes})",
                "first add another node with mbr cluster invite");
        present.RequireAllVoters("quorum could depend on the witness while it is being set up");
    }

    private async Task<JoinReply> PrepareAsync(JoinRequest request, string fingerprint, CancellationToken cancellationToken)
    {
        var present = await _cluster.ReadSettledAsync(cancellationToken);
        RequireSuitable(present);
        var file = present.File;
        var isKnown = file.Witness?.GetScalarText("fingerprint") == fingerprint;
        if (request.IsConfigured && !isKnown)
            throw SetupReports.Fail(
                "the joining host is already a witness, but not that of this cluster",
                "if no cluster uses it, run mbr cluster leave --force there");
        var address = ChooseAddress(request, isKnown ? file.Witness?.GetScalarText("address") : null);
        if (file.Nodes.FirstOrDefault(node => node.Links.Any(link => link.Host == address.Host)) is { } node)
            throw SetupReports.Fail($"the witness would fail together with {node.Name}, whose address it has", "use a third host");

        // Behind NAT or a DNS name, the local address is unknown.
        var listen = address.Address is { } ip && (IPAddress.IsLoopback(ip) || request.HostAddresses.Contains(address.Host)) ? ip
            : request.HostAddresses.Any(static each => each.Contains(':', StringComparison.Ordinal)) ? IPAddress.IPv6Any
            : IPAddress.Any;
        var key = KeyFileEntry.Parse(file.KeyFile, await _cluster.ReadKeysAsync(cancellationToken))
            .First(static each => each.IsActive);
        _prepared = new PreparedWitness(file.Cluster, present.Self.Name, address, fingerprint, key);
        return new JoinReply(Witness: new WitnessFiles(
            file.Cluster, new IPEndPoint(listen, address.Port).ToString(),
            DerivedAuthority.ExportCertificate(file.Cluster, _prepared.Key.Secret)));
    }

    private static LinkAddress ChooseAddress(JoinRequest request, string? configured)
    {
        var text = request switch
        {
            { Addresses: [var chosen] } => chosen,
            { Addresses: [], HostAddresses: [var source, ..] } => configured ?? source,
            _ => "",
        };
        if (AddressLiteral.ParseLink(text) is not { } address
            || (address.Address is { } ip && NodeAddress.CheckNodeAddress(ip) is not null))
            throw SetupReports.Fail("a witness needs exactly one IP address or DNS name", "correct --address");
        return address.Port == 0 ? address with { Port = DefaultPort } : address;
    }

    private async Task<JoinReply> CompleteAsync(PreparedWitness witness, CancellationToken cancellationToken)
    {
        _context.ReportProgress($"waiting for the witness at {witness.Address}");
        string? failure = null;
        if (!await _cluster.WaitAsync(async token => (failure = await ProbeAsync(witness, token)) is null, cancellationToken))
            throw SetupReports.Fail(
                $"{witness.Node} cannot reach the witness at {witness.Address}: {failure}",
                $"open TCP port {witness.Address.Port} from all nodes to the witness, or join with another --address");

        await _cluster.EditAsync(
            present =>
            {
                RequireSuitable(present);
                return present.File.WithWitness(witness.Address, witness.Fingerprint, witness.Key.Id);
            },
            null, null, cancellationToken);
        _context.ReportProgress("waiting for the witness's vote, which a new witness withholds for one lease");
        V1.WitnessState? state = null;
        var isGranted = await _cluster.WaitAsync(
            async token => (state = (await _cluster.ReadQuorumAsync(token)).Witness) is { Connected: true, Granted: true },
            cancellationToken);
        if (state is not { Connected: true })
            throw SetupReports.Fail($"the witness is configured, but has no session: {state?.Reason}", "see the witness's log");
        return new JoinReply(Result: new JoinedHost(
            witness.Cluster, null, [witness.Address.ToString()], isGranted ? [] : [$"the witness has not voted yet: {state.Reason}"]));
    }

    /// <summary>Returns null if the witness answers with the key that it used for the join; otherwise the reason.</summary>
    private async Task<string?> ProbeAsync(PreparedWitness witness, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(Invitation.RequestTimeout, _context.Host.Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            using var client = new TcpClient();
            await client.ConnectAsync(witness.Address.Host, witness.Address.Port, limit.Token);
            await using var stream = new SslStream(client.GetStream());
            using var identity = DerivedAuthority.Issue(witness.Cluster, witness.Key.Secret, $"membership://{witness.Cluster}/probe");
            var options = PinnedTls.CreateClientOptions(identity, witness.Fingerprint);
            options.ApplicationProtocols = [SslApplicationProtocol.Http2];
            await stream.AuthenticateAsClientAsync(options, limit.Token);
            return null;
        }
        catch (Exception error) when (error is SocketException or IOException or AuthenticationException)
        {
            return error.Message;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return "timed out";
        }
    }

    /// <param name="Node">The inviting node.</param>
    /// <param name="Key">The cluster key whose CA the witness has received.</param>
    private sealed record PreparedWitness(string Cluster, string Node, LinkAddress Address, string Fingerprint, KeyFileEntry Key);
}
