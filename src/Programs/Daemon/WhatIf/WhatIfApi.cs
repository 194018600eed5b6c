using System.Threading.Channels;
using Grpc.Core;
using Membership.Configuration;
using Membership.Daemon.Configuration.Review;
using Membership.Daemon.Problems;
using Membership.Daemon.Resources;
using Membership.Daemon.Streams;
using Membership.Daemon.Views;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.Grpc.Server;
using Membership.Links;
using Membership.Quorum;
using Membership.Requests;
using Membership.Settings;
using Microsoft.AspNetCore.Routing;
using Proto = Membership.V1;

namespace Membership.Daemon.WhatIf;

/// <summary>
/// Implements WhatIfService from proto/membership/v1/whatif.proto. Simulations run on a copy of the state, and the ring thread only makes
/// that copy.
/// </summary>
/// <param name="node">The local node.</param>
/// <param name="resourceStates">Provides the current resource state.</param>
internal sealed class WhatIfApi(DaemonContext node, ResourceHistory resourceStates)
    : Proto.WhatIfService.WhatIfServiceBase, IDaemonModule
{
    private static readonly ResourceSnapshot NoResources = new(FailoverState.Unknown, 0, 0);

    // Admits one simulation at a time; with 64 nodes and 500 resources, one keeps a CPU busy for a while.
    private readonly Channel<bool> _simulationSlot = Channel.CreateBounded<bool>(1);
    private readonly ResourceStateMapper _resources = new(node.CurrentConfiguration, node.QuorumFormatter, node.QuorumHistory);

    /// <summary>Provides the advice for applying a proposed file.</summary>
    public Func<ConfigurationState>? GetConfigurationState { get; init; }

    void IDaemonModule.MapServices(IEndpointRouteBuilder services) => services.MapGrpcService(this);

    public override Task<Proto.SimulateResponse> Simulate(Proto.SimulateRequest request, ServerCallContext context) =>
        SimulateAsync(request, context.CancellationToken);

    /// <summary>Simulates a scenario and returns the resulting quorum state and resource placement.</summary>
    /// <exception cref="RpcException">
    /// The scenario is invalid, for example because it names an unknown node, or the ring thread has stopped.
    /// </exception>
    public async Task<Proto.SimulateResponse> SimulateAsync(Proto.SimulateRequest request, CancellationToken cancellationToken)
    {
        if (request.Suppositions.Count == 0)
            throw ApiErrors.InvalidArgument(
                "NOTHING_SUPPOSED", "the what-if request is empty. Specify at least one event, such as a node losing power.");
        await _simulationSlot.Writer.WriteAsync(true, cancellationToken);
        try
        {
            var (quorumInput, forecast, peers) = await node.Host
                .QueryAsync(
                    static ring =>
                        (ring.Node.LastQuorumDecisionInput, ring.Node.FailoverForecast, ring.Node.Links.GetPeerStatuses(ring.Now)),
                    cancellationToken)
                .WithStoppedAsRpcError();
            var known = resourceStates.Current ?? NoResources;
            var scenario = WhatIfScenario.Parse(
                request.Suppositions, number => ApiErrors.FindNode(node.CurrentConfiguration.Value, number),
                (nodeId, failedLinks) => GetRemainingLinks(peers, nodeId, failedLinks), NameOf);
            scenario = scenario with { Operations = [.. scenario.Operations.Select(each => ResolveResource(known.State, each))] };
            var response = await Task.Run(() => RunSimulation(quorumInput, forecast, known, scenario), cancellationToken);
            if (FindStandbyRefusal(known.State, scenario) is { } refusal) response.Notes.Add(response.Refusal = refusal);
            if (scenario.ProposedFile is { } file && GetConfigurationState?.Invoke() is { } state) AddAdvice(response, file, state);
            return response;
        }
        finally
        {
            _simulationSlot.Reader.TryRead(out _);
        }
    }

    private static void AddAdvice(Proto.SimulateResponse response, Proto.SupposedFile file, ConfigurationState state)
    {
        response.HowToApply = state.HowToApply;
        if (state.HowToApply != Proto.ApplyMethod.Apply
            || ConfigurationReader.Read(state.Active.FilePath, file.Yaml.Span, self: null).Configuration is not { } proposed)
            return;
        if (ApplyAdvice.ForManualSettings(state.ListDifferences(proposed)) is { } steps)
            response.Notes.Add(response.Refusal = $"The cluster cannot distribute this file; {steps}.");
        else response.Notes.Add("The hosts were not asked whether they could run it. For that, add --dry-run to mbr config apply.");
    }

    private Proto.SimulateResponse RunSimulation(
        QuorumInput quorumInput, Forecast? forecast, ResourceSnapshot known, WhatIfScenario scenario)
    {
        scenario = ResolveTie(quorumInput, forecast, known.State, scenario);
        var pauses = PauseForecast.Create(scenario, node.CurrentConfiguration.Value, quorumInput);
        scenario = pauses.Scenario;
        var currentMembers = quorumInput.Present.Select(static present => present.Node).ToList();
        var left = quorumInput.WithoutMembers(scenario.Lost);
        var simulatedInput = left with
        {
            Present =
            [
                .. left.Present
                    .Concat(scenario.Rejoining.Except(currentMembers).Select(static back => new PresentNode(back, false, false, false)))
                    .OrderBy(static present => present.Node),
            ],
            IsWitnessGranted = left.IsWitnessGranted && !scenario.LosesWitness,
        };
        var decision = QuorumRule.Decide(simulatedInput);
        NodeId[] members = [.. simulatedInput.Present.Select(static present => present.Node)];
        // A configuration cannot become active without quorum.
        var file = scenario.ProposedFile is { } changed && decision.IsQuorate
            ? ProposedConfiguration.Parse(changed, node.CurrentConfiguration.Value, members)
            : null;
        List<string> notes = [.. scenario.Notes, .. file?.Notes ?? []];
        var change = file is null ? null : new ResourceChange(known.State, file.Configuration.Resources, file.Configuration.Protection);
        if (file is not null
            && (DescribeRefusal(change) ?? TryApplyConfiguration(file, ref simulatedInput, ref decision)) is { } rejectionReason)
        {
            notes.Add(rejectionReason);
            (file, change) = (null, null);
        }

        var response = new Proto.SimulateResponse
        {
            Members = { members.Select(static member => (uint)member.Value) },
            Quorate = decision.IsQuorate,
            Votes = decision.Votes,
            VotesNeeded = decision.Needed,
            VotesExpected = decision.Expected,
            QuorumReason = decision.Explanation.Format(
                nodeId => file?.Configuration.FindNode(nodeId)?.Name ?? node.CurrentConfiguration.NameOf(nodeId)),
            Notes = { notes },
            Era = known.State.Position.Era,
            Place = known.State.Position.Step,
        };
        if (node.QuorumHistory.Current?.State is not { } now) return response;
        var state = file is null
            ? now with { Members = [.. now.Members.Select(member => member with { IsPresent = members.Contains(member.Node) })] }
            : WithProposedVoters(now, simulatedInput);
        state = state with
        {
            IsQuorate = decision.IsQuorate,
            Votes = decision.Votes,
            Needed = decision.Needed,
            Expected = decision.Expected,
            Conditions = decision.Conditions,
        };
        if (!decision.IsQuorate)
        {
            // Not null: checked by the Where clause.
            response.Changes.Add(
                known.State.Resources.Where(static resource => resource.Owner is not null)
                    .Select(static resource =>
                        new Proto.SupposedChange
                        {
                            Name = resource.Spec.Name,
                            From = resource.Owner!.Value.Value,
                            Reason = "no resource can run without quorum",
                            NeedsOperator = true,
                        }));
            return response;
        }

        var withoutCarrier =
            FindAddressesWithoutCarrier(known.State, [.. scenario.PulledCables.Where(cable => !scenario.Lost.Contains(cable.Node))]);
        response.Notes.Add(withoutCarrier.Select(names =>
            $"{NameListFormatter.Join([.. names])} cannot run on {NameOf(names.Key)} without that cable."));
        if (file is not null && known.State.Resources.Count + node.CurrentConfiguration.Value.Resources.Count == 0)
            forecast ??= Forecast.CreateEmpty(members, known.State.Standby, state);
        var prediction = forecast?.After(members, state, scenario.Operations, file?.Configuration.Resources, withoutCarrier);
        response.NextFailure = NextFailureForecaster.ComputeForecastText(
            state, simulatedInput, prediction?.Next, nodeId => file?.Configuration.FindNode(nodeId)?.Name ?? NameOf(nodeId),
            simulatedInput.IsWitnessGranted, [],
            NextFailureForecaster.DescribeOutages(from each in prediction?.State.Resources ?? [] where each.IsOut select each.Spec.Name));
        if (prediction?.State is not { } after) return response;
        after = pauses.RestoreKeptResources(known.State, after);
        if (pauses.DescribeKills(known.State, node.CurrentConfiguration.Value) is { } kills) response.Notes.Add(kills);
        if (pauses.Paused.Count > 0) response.NextFailure = "";   // it was computed without the nodes that return
        response.Resources = _resources.ToProto(known with { State = after });
        foreach (var shown in response.Resources.Resources) shown.Outlook = null;   // a forecast has no clock
        foreach (var shown in response.Resources.Nodes) shown.Present = members.Any(member => member.Value == shown.Node);
        var fenced = prediction.Value.Next.Fenced
            .Where(fencing => !pauses.Returning.Contains(fencing.Node))
            .Select(fencing =>
                FencingWait.Estimate(
                    fencing, node.ConfigurationAtActiveVersion, hasPower: !scenario.NodesWithoutPower.Contains(fencing.Node))).ToList();
        response.Notes.Add(fenced.Select(static wait => wait.Note));
        response.Notes.Add(DescribeRefusedMoves(after, scenario).Select(node.QuorumFormatter.Format));
        response.Notes.Add(FailedStopRisk.Describe(known.State, after, members).Select(node.QuorumFormatter.Format));
        var kept = DescribeRefusedStops(known.State, after).Concat(change?.ListNotes() ?? []);
        response.ResourceNotes.Add(kept.Select(node.QuorumFormatter.Format));
        response.Notes.Add(response.ResourceNotes);
        var unaffected = scenario.HasOnlyCommands && forecast is not null
            ? CommandEffects.FindUnaffected(scenario.Operations, known.State.Resources, after.Resources, forecast.AtRest(state).Resources)
            : [];
        response.Changes.Add(
            ListPlacementChanges(known.State, after, scenario, fenced, pauses, change).Where(each => !unaffected.Contains(each.Name)));
        return response;
    }

    private string? FindStandbyRefusal(FailoverState state, WhatIfScenario scenario)
    {
        try
        {
            // Earlier commands of the scenario could remove the obstacle, so only the first can be judged.
            if (scenario.Operations is [Operation.Standby(var standby, true), ..])
                new CopyCommandChecks(NameOf).CheckStandby(state, standby);
            return null;
        }
        catch (RpcException refused)
        {
            return $"The standby would be refused: {refused.Status.Detail}";
        }
    }

    private static string? DescribeRefusal(ResourceChange? change) =>
        change?.FindRefusal() is { } reason ? $"The new configuration would be refused, because it {reason}" : null;

    /// <summary>Describes the resources that the scenario would stop, were it not for the stop rule.</summary>
    private static IEnumerable<NodeText> DescribeRefusedStops(FailoverState before, FailoverState after) =>
        from resource in after.Resources
        where IsRefused(after, resource) && !before.Resources.Any(each => each.Spec.Name == resource.Spec.Name && IsRefused(before, each))
        select (NodeText)$"{resource.Spec.Name} keeps running: {resource.Reason}.";

    private static bool IsRefused(FailoverState state, ResourceStatus resource) =>
        resource.Code == ReasonCodes.ChangeDeferred || state.IsStopRefusedForHold(resource);

    private static IEnumerable<NodeText> DescribeRefusedMoves(FailoverState after, WhatIfScenario scenario) =>
        from move in scenario.Operations.OfType<Operation.ResourceCommand>()
        where move.Action == ResourceAction.Move
        from resource in after.Resources
        where resource.Spec.Name == move.Name && resource.Owner != move.Node
        from obstacle in resource.Obstacles
        where obstacle.Node == move.Node
        select (NodeText)$"{move.Name} cannot move to node {move.Node}: {obstacle.Reason}.";

    private WhatIfScenario ResolveTie(QuorumInput quorumInput, Forecast? forecast, FailoverState state, WhatIfScenario scenario)
    {
        var configuration = node.CurrentConfiguration.Value;
        var withoutCarrier = FindAddressesWithoutCarrier(state, scenario.PulledCables);
        return new TieForecast(configuration, quorumInput, forecast, withoutCarrier, ReachesWitness).Resolve(scenario);

        bool ReachesWitness(NodeId member) =>
            !scenario.PulledCables.Any(cable => cable.Node == member && LeadsToWitness(cable.Link[0] - 'A'));

        bool LeadsToWitness(int link) => configuration.Quorum.Witness is { } witness
            && node.CurrentConfiguration.ResolvedNames.FindAddress(configuration.FindNode(node.LocalNodeId)?.Links[link]) is { } own
            && CableAddresses.IsOnRouteTo(witness.Host, witness.Port, own, LinkSubnetChecker.GetLocalAddresses());
    }

    private ILookup<NodeId, string> FindAddressesWithoutCarrier(FailoverState state, IReadOnlyList<(NodeId Node, string Link)> cables)
    {
        var configuration = node.CurrentConfiguration.Value;
        var local = cables.Count == 0 ? [] : LinkSubnetChecker.GetLocalAddresses();
        var found =
            from cable in cables
            let link = cable.Link[0] - 'A'   // GetRemainingLinks has checked the name
            let linkAddress = node.CurrentConfiguration.ResolvedNames.FindAddress(configuration.FindNode(cable.Node)?.Links[link])
            let ownAddress = node.CurrentConfiguration.ResolvedNames.FindAddress(configuration.FindNode(node.LocalNodeId)?.Links[link])
            where linkAddress is not null && ownAddress is not null
            from name in CableAddresses.Find(
                state.Resources.Select(static each => each.Spec).Where(spec => spec.MayRunOn(cable.Node)), linkAddress, ownAddress, local)
            select (cable.Node, Name: name);
        return found.Distinct().ToLookup(static each => each.Node, static each => each.Name);
    }

    /// <summary>
    /// Applies a proposed configuration to the simulated quorum state. Returns null on success, or the reason why the old configuration
    /// would stay active.
    /// </summary>
    private string? TryApplyConfiguration(ProposedConfiguration file, ref QuorumInput quorumInput, ref QuorumDecision decision)
    {
        var next = quorumInput.WithVoterSet(file.Configuration.VoterSet);
        var decided = QuorumRule.Decide(next);
        if (!decided.IsQuorate)
            return $"The new configuration would not become active: "
                + $"the current members would have no quorum under it ({node.QuorumFormatter.Format(decided.Explanation)}).";
        (quorumInput, decision) = (next, decided);
        return null;
    }

    /// <summary>
    /// Returns the quorum state with the voters of a proposed configuration, including the nodes that could be quorate alone.
    /// </summary>
    private static QuorumState WithProposedVoters(QuorumState state, QuorumInput quorumInput)
    {
        var voters = quorumInput.Options.Voters;
        return state with
        {
            Members =
            [
                .. voters.Select(voter =>
                    new QuorumMember(
                        voter.Node, quorumInput.Record.Voting.GetEffectiveVotes(voter),
                        quorumInput.Present.Any(present => present.Node == voter.Node))),
            ],
            NodesQuorateAlone = quorumInput.Options.Mode == QuorumMode.TwoNode ? [.. voters.Select(static voter => voter.Node)] : [],
        };
    }

    private IEnumerable<Proto.SupposedChange> ListPlacementChanges(
        FailoverState before,
        FailoverState after,
        WhatIfScenario scenario,
        List<FencingWait> waits,
        PauseForecast pauses,
        ResourceChange? change)
    {
        var awaitingGrace = PauseForecast.FindAwaitingGrace(before);
        var graces = pauses.OwnGraces;
        foreach (var resource in after.Resources)
        {
            var earlier = before.Resources.FirstOrDefault(
                each => (change?.NewNames.GetValueOrDefault(each.Spec.Name) ?? each.Spec.Name) == resource.Spec.Name);
            var from = earlier?.Owner;
            var cannotStart = earlier is null or { IsStopped: true } && resource is { IsStopped: false, Owner: null, NeedsOperator: true };
            var restart = from == resource.Owner && earlier is { State: ResourceState.Running } && resource.LastStop != earlier.LastStop
                ? resource.LastStop
                : null;
            if (from == resource.Owner && restart is null && !cannotStart && (from is null || !scenario.Lost.Contains(from.Value)))
                continue;
            if (from == resource.Owner && from is { } stays && pauses.Paused.Contains(stays)) continue;
            var fencing = waits.FindAll(wait => wait.Resources.Contains(resource.Spec.Name));
            var (shortest, longest) = fencing.Count > 0
                ? (fencing.Max(static wait => wait.Shortest), fencing.Max(static wait => wait.Longest))
                : from is { } gone && scenario.Lost.Contains(gone)
                    ? GetTakeoverTime(
                        gone, awaitingGrace.Contains(resource.Spec.Name), graces.GetValueOrDefault(resource.Spec.Name).Delay, scenario)
                : default;
            yield return new Proto.SupposedChange
            {
                Name = resource.Spec.Name,
                From = from?.Value ?? 0,
                To = resource.Owner?.Value ?? 0,
                Reason = node.QuorumFormatter.Format(restart?.Text ?? PlacementForecast.Describe(resource)),
                SilentMs = (long)shortest.TotalMilliseconds,
                SilentMaxMs = (long)longest.TotalMilliseconds,
                NeedsOperator = resource.NeedsOperator,
            };
        }

        var remaining = after.Resources.Concat(change?.Forgotten ?? []).Select(static each => each.Spec.Name)
            .Concat(change?.NewNames.Keys.ToList() ?? []);
        foreach (var gone in before.Resources.ExceptBy(remaining, static each => each.Spec.Name))
        {
            if (gone.Owner is { } owner)
                yield return new Proto.SupposedChange { Name = gone.Spec.Name, From = owner.Value, Reason = "it is not in the new file" };
        }
    }

    /// <summary>
    /// Returns the wait for a resource that needs no fencing. A fence device that reports "off" ends the grace, but may have lost its power
    /// too. The longest wait is zero if it does not differ.
    /// </summary>
    private (TimeSpan Shortest, TimeSpan Longest) GetTakeoverTime(
        NodeId lost, bool awaitsGrace, TimeSpan ownGraceDelay, WhatIfScenario scenario)
    {
        var configuration = node.CurrentConfiguration.Value;
        var expiry = FencingWait.GetTimeUntilLeasesExpire(configuration);
        var isSeenOff = scenario.NodesWithoutPower.Contains(lost) && configuration.FindNode(lost)?.FencingLevels.Count > 0;
        var unseen = expiry + ownGraceDelay;
        if (awaitsGrace && configuration.Timing.Grace > unseen) unseen = configuration.Timing.Grace;
        return isSeenOff && unseen > expiry ? (expiry, unseen) : (unseen, TimeSpan.Zero);
    }

    /// <summary>
    /// Returns the links over which this node would still reach the given node. For the local node itself, returns the links over which it
    /// would reach any peer.
    /// </summary>
    private List<string> GetRemainingLinks(
        IReadOnlyList<PeerStatus> peers, NodeId nodeId, IReadOnlyCollection<(NodeId Node, string Link)> failedLinks)
    {
        var configured = node.CurrentConfiguration.Value.FindNode(nodeId)?.Links.Count ?? 0;
        var names = Enumerable.Range(0, configured).Select(static index => $"{(char)('A' + index)}").ToList();
        if (failedLinks.FirstOrDefault(each => each.Node == nodeId && !names.Contains(each.Link)).Link is { } unknown)
            throw RichError
                .Of(
                    StatusCode.NotFound, "LINK_NOT_FOUND",
                    $"{NameOf(nodeId)} has no link {unknown}; its links are {string.Join(", ", names)}.")
                .ToException();
        var left =
            from peer in peers
            where nodeId == node.LocalNodeId || peer.Node == nodeId
            from link in peer.Links
            let name = $"{link.Link.Name}"
            where link.State == LinkState.Up && !failedLinks.Contains((node.LocalNodeId, name)) && !failedLinks.Contains((peer.Node, name))
            select name;
        return [.. left.Distinct().Order(StringComparer.Ordinal)];
    }

    /// <summary>Checks the name in a command. Like the real command, a move of any member moves the head of its group.</summary>
    private static Operation ResolveResource(FailoverState state, Operation operation)
    {
        if (operation is not Operation.ResourceCommand command) return operation;
        var member = ResourceLookup.Find(state.Resources, command.Name)[0];
        if (command.Action != ResourceAction.Move) return operation;
        ResourceCommandPlanner.RequireMovable(member);
        return command with { Name = new ColocationGroups(state.Resources).FindHead(member).Spec.Name };
    }

    private string NameOf(NodeId nodeId) => node.CurrentConfiguration.GetDisplayName(nodeId);
}
