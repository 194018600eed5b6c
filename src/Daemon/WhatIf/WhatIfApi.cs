using System.Threading.Channels;
using Grpc.Core;
using Membership.Daemon.Problems;
using Membership.Daemon.Resources;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.Links;
using Membership.Quorum;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon.WhatIf;

/// <summary>Implements WhatIfService from proto/membership/v1/whatif.proto. Simulations run on a copy of the state, and the ring thread only makes that copy.</summary>
/// <param name="node">The local node.</param>
/// <param name="feed">Provides the current resource state.</param>
internal sealed class WhatIfApi(NodeHere node, ResourceFeed feed) : Proto.WhatIfService.WhatIfServiceBase, IAbility
{
    private static readonly KnownResources NoResources = new(FailoverState.Unknown, 0, 0);

    private readonly Channel<bool> _turn = Channel.CreateBounded<bool>(1);   // admits one simulation at a time; with 64 nodes and 500 resources, one keeps a CPU busy for a while
    private readonly ProtoResources _resources = new(node.Current, node.Sentences, node.Verdicts);

    void IAbility.Serve(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    public override Task<Proto.SimulateResponse> Simulate(Proto.SimulateRequest request, ServerCallContext context) => SimulateAsync(request, context.CancellationToken);

    /// <summary>Simulates a scenario and returns the resulting quorum state and resource placement.</summary>
    /// <exception cref="RpcException">The scenario is invalid, for example because it names an unknown node, or the ring thread has stopped.</exception>
    public async Task<Proto.SimulateResponse> SimulateAsync(Proto.SimulateRequest request, CancellationToken cancellationToken)
    {
        if (request.Suppositions.Count == 0) throw ApiErrors.Invalid("NOTHING_SUPPOSED", "the what-if request is empty. Specify at least one event, such as a node losing power.");
        await _turn.Writer.WriteAsync(true, cancellationToken);
        try
        {
            var (question, forecast, peers) = await node.Host.QueryAsync(static ring => (ring.Node.QuorumQuestion, ring.Node.Forecast, ring.Node.Links.Describe(ring.Now)), cancellationToken).OrStopped();
            var known = feed.States.Current ?? NoResources;
            var supposed = Supposed.Read(request.Suppositions, number => ApiErrors.FindNode(node.Current.Value, number), (of, cut) => LinksLeft(peers, of, cut), NameOf);
            foreach (var act in supposed.Words.OfType<Operation.Act>()) Check(known, act.Name);
            return await Task.Run(() => Answer(question, forecast, known, supposed), cancellationToken);
        }
        finally
        {
            _turn.Reader.TryRead(out _);
        }
    }

    private Proto.SimulateResponse Answer(QuorumQuestion question, Forecast? forecast, KnownResources known, Supposed supposed)
    {
        var here = question.Present.Select(static present => present.Node).ToList();
        var left = question.Without(supposed.Lost);
        var then = left with
        {
            Present = [.. left.Present.Concat(supposed.Back.Except(here).Select(static back => new PresentNode(back, false, false, false))).OrderBy(static present => present.Node)],
            IsWitnessGranted = left.IsWitnessGranted && !supposed.LosesWitness,
        };
        var verdict = QuorumRule.Decide(then);
        NodeId[] members = [.. then.Present.Select(static present => present.Node)];
        var file = supposed.File is { } changed && verdict.IsQuorate ? ChangedFile.Read(changed, node.Current.Value, members) : null;   // a configuration cannot become active without quorum
        List<string> notes = [.. supposed.Notes, .. file?.Notes ?? []];
        if (file is not null && GoBy(file, ref then, ref verdict) is { } waits)
        {
            notes.Add(waits);
            file = null;
        }

        var response = new Proto.SimulateResponse
        {
            Members = { members.Select(static member => (uint)member.Value) },
            Quorate = verdict.IsQuorate,
            Votes = verdict.Votes,
            VotesNeeded = verdict.Needed,
            VotesExpected = verdict.Expected,
            QuorumReason = QuorumSentence.WithNames(verdict.Reason, of => file?.Configuration.Find(of)?.Name ?? node.Current.NameOf(of)),
            Notes = { notes },
            Era = known.State.Place.Era,
            Place = known.State.Place.Step,
        };
        if (node.Verdicts.Current?.State is not { } now) return response;
        var state = file is null ? now with { Members = [.. now.Members.Select(member => member with { IsPresent = members.Contains(member.Node) })] } : GoingBy(now, then);
        state = state with { IsQuorate = verdict.IsQuorate, Votes = verdict.Votes, Needed = verdict.Needed, Expected = verdict.Expected, Flags = verdict.Flags };
        if (!verdict.IsQuorate)
        {
            response.Changes.Add(known.State.Resources.Where(static resource => resource.Owner is not null).Select(static resource => new Proto.SupposedChange { Name = resource.Spec.Name, From = resource.Owner!.Value.Value, Reason = "no resource can run without quorum", NeedsOperator = true }));   // not null: checked by the Where clause
            return response;
        }

        var foretold = forecast?.After(members, state, supposed.Words, file?.Configuration.Resources);
        response.NextFailure = NextFailure.Sentence(state, then, foretold?.Next, of => file?.Configuration.Find(of)?.Name ?? NameOf(of), then.IsWitnessGranted, []);
        if (foretold?.State is not { } after) return response;
        response.Resources = _resources.Of(known with { State = after });
        foreach (var shown in response.Resources.Nodes) shown.Present = members.Any(member => member.Value == shown.Node);
        var fenced = foretold.Value.Next.Fenced
            .Select(fencing => FencingWait.Of(fencing, node.Current.Value, hasPower: !supposed.WithoutPower.Contains(fencing.Node))).ToList();
        response.Notes.Add(fenced.Select(static wait => wait.Note));
        response.Changes.Add(Changes(known.State, after, supposed, fenced));
        return response;
    }

    /// <summary>Applies a proposed configuration to the simulated quorum state. Returns null on success, or the reason why the old configuration would stay active.</summary>
    private string? GoBy(ChangedFile file, ref QuorumQuestion question, ref QuorumVerdict verdict)
    {
        var next = question.GoingBy(file.Configuration.Electorate);
        var decided = QuorumRule.Decide(next);
        if (!decided.IsQuorate) return $"The new configuration would not become active: the current members would have no quorum under it ({node.Sentences.WithNames(decided.Reason)}).";
        (question, verdict) = (next, decided);
        return null;
    }

    /// <summary>Returns the quorum state with the voters of a proposed configuration, including the nodes that could be quorate alone.</summary>
    private static QuorumState GoingBy(QuorumState state, QuorumQuestion question)
    {
        var voters = question.Options.Voters;
        return state with
        {
            Members = [.. voters.Select(voter => new QuorumMember(voter.Node, question.Record.Terms.VotesOf(voter), question.Present.Any(present => present.Node == voter.Node)))],
            QuorateAlone = question.Options.Mode == QuorumMode.TwoNode ? [.. voters.Select(static voter => voter.Node)] : [],
        };
    }

    private IEnumerable<Proto.SupposedChange> Changes(FailoverState before, FailoverState after, Supposed supposed, List<FencingWait> waits)
    {
        var takeover = FencingWait.LeaseExpiry(node.Current.Value);
        foreach (var resource in after.Resources)
        {
            var from = before.Resources.FirstOrDefault(each => each.Spec.Name == resource.Spec.Name)?.Owner;
            if (from == resource.Owner && (from is null || !supposed.Lost.Contains(from.Value))) continue;
            var fencing = waits.FindAll(wait => wait.Resources.Contains(resource.Spec.Name));
            var silent = fencing.Count > 0 ? fencing.Max(static wait => wait.Shortest)
                : from is { } gone && supposed.Lost.Contains(gone) ? takeover
                : TimeSpan.Zero;
            yield return new Proto.SupposedChange
            {
                Name = resource.Spec.Name,
                From = from?.Value ?? 0,
                To = resource.Owner?.Value ?? 0,
                Reason = node.Sentences.WithNames(resource.Reason),
                SilentMs = (long)silent.TotalMilliseconds,
                SilentMaxMs = fencing.Select(static wait => (long)wait.Longest.TotalMilliseconds).DefaultIfEmpty().Max(),
                NeedsOperator = resource.NeedsOperator,
            };
        }
    }

    /// <summary>Returns the links over which this node would still reach the given node. For the local node itself, returns the links over which it would reach any peer.</summary>
    private List<string> LinksLeft(IReadOnlyList<PeerStatus> peers, NodeId of, IReadOnlyCollection<(NodeId Node, string Link)> cut)
    {
        var configured = node.Current.Value.Find(of)?.Links.Count ?? 0;
        var names = Enumerable.Range(0, configured).Select(static index => $"{(char)('A' + index)}").ToList();
        if (cut.FirstOrDefault(each => each.Node == of && !names.Contains(each.Link)).Link is { } unknown) throw RichError.Of(StatusCode.NotFound, "LINK_NOT_FOUND", $"{NameOf(of)} has no link {unknown}; its links are {string.Join(", ", names)}.").ToException();
        var left =
            from peer in peers
            where of == node.Id || peer.Node == of
            from link in peer.Links
            let name = $"{link.Link.Name}"
            where link.State == LinkState.Up && !cut.Contains((node.Id, name)) && !cut.Contains((peer.Node, name))
            select name;
        return [.. left.Distinct().Order(StringComparer.Ordinal)];
    }

    private static void Check(KnownResources known, string name)
    {
        if (known.State.Resources.Any(resource => resource.Spec.Name == name)) return;
        throw RichError.Of(StatusCode.NotFound, "RESOURCE_NOT_FOUND", $"resource {name} not found; known resources: {string.Join(", ", known.State.Resources.Select(static resource => resource.Spec.Name))}.", ("resource", name)).ToException();
    }

    private string NameOf(NodeId of) => node.Current.NameOrNumberOf(of);
}
