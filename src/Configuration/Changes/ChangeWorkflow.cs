using Google.Protobuf;
using Membership.Client;
using Membership.Configuration;
using Membership.Text;
using Membership.V1;

namespace Membership.Changes;

/// <summary>Checks and commits one change of the managed configuration.</summary>
public sealed class ChangeWorkflow(ConfigurationClient client, ConfigurationChange proposed)
{
    /// <summary>How long the cluster may take to install a competing change, which may turn out to be this one.</summary>
    private static readonly TimeSpan CompetitorTimeout = TimeSpan.FromSeconds(45);

    private ConfigurationChange _change = proposed;

    /// <summary>Has every member check the change, and predicts its consequences.</summary>
    public async Task<ChangePreview> PreviewAsync(CancellationToken cancellationToken)
    {
        var table = await client.Daemon.Resources.ListAsync(cancellationToken);
        _change = LastingProtection.AddTo(_change, table);
        var dryRun = await ApplyAsync(isDryRun: true, cancellationToken);
        var weakenings = Redundancy.ListWeakenings(dryRun.PreviousFile.ToByteArray(), _change.File.ToByteArray(), dryRun.AbsentNodes);
        if (_change.MustNotWeaken && weakenings.Count > 0) throw new ChangeException(ChangeError.Weaker, string.Join("; ", weakenings));
        new NodeEvacuation(client, dryRun.LeavingNodes).ThrowIfHeld(table);
        var simulation = dryRun.Unchanged ? new SimulateResponse() : await SimulateAsync(dryRun, cancellationToken);
        var before = TextFileDecoder.Decode(dryRun.PreviousFile.ToByteArray());
        var after = TextFileDecoder.Decode(_change.File.ToByteArray());
        if (SecretRedactor.ReplacesSecret(before, after)) dryRun.Warnings.Add("A value that is hidden in the changed lines changes too.");
        dryRun.Warnings.Add(_change.Warnings);
        return new ChangePreview(dryRun, RedactedDiff.Compare(before, after), simulation, table) { Weakenings = weakenings };
    }

    /// <summary>Moves the resources off the members that the change removes, and commits it.</summary>
    /// <param name="stopTimeout">How long those resources may take to stop.</param>
    /// <returns>The version, which is unchanged if another operator has just committed the same files.</returns>
    public async Task<ApplyConfigurationResponse> CommitAsync(
        ChangePreview preview, TimeSpan stopTimeout, CancellationToken cancellationToken)
    {
        var evacuation = new NodeEvacuation(client, preview.DryRun.LeavingNodes);
        try
        {
            await evacuation.RunAsync(stopTimeout, cancellationToken);
            return await ApplyAsync(isDryRun: false, cancellationToken);
        }
        catch (Exception error) when (evacuation.HasChangedNodes
            && error is ChangeException { Error: not ChangeError.OutcomeUnknown } or MembershipException or OperationCanceledException)
        {
            var reason = error is OperationCanceledException ? "the change was interrupted" : error.Message.TrimEnd('.');
            throw new ChangeException(
                (error as ChangeException)?.Error ?? ChangeError.Refused, $"{reason}. {await evacuation.UndoAsync()}", inner: error);
        }
    }

    /// <summary>Returns the absent nodes that may still grant the access that an active change has revoked, or null.</summary>
    public async Task<MissedCommand?> FindMissedRevocationAsync(ChangePreview preview, CancellationToken cancellationToken)
    {
        if (Read(preview.DryRun.PreviousFile) is not { } before || Read(_change.File) is not { } after) return null;
        var revoked = before.Roles.Where(grant => !after.Roles.Any(each => each.Text == grant.Text && each.Role >= grant.Role))
            .Select(static grant => grant.Text).ToList();
        if (before.Tcp is not null && after.Tcp is null) revoked.Add("remote clients");
        if (before.Login is not null && after.Login is null) revoked.Add("the sessions of the page");
        if (revoked.Count == 0) return null;
        var table = await client.Daemon.Resources.ListAsync(cancellationToken);
        return MissedCommand.By(
            table.Nodes.Where(static node => node.Unaccounted).Select(static node => node.Name),
            $"grant the earlier access to {NameListFormatter.Join(revoked)}");

        static ApiConfiguration? Read(ByteString file) => ConfigurationReader.Read("membership.yaml", file.Span, null).Configuration?.Api;
    }

    private async Task<SimulateResponse> SimulateAsync(ApplyConfigurationResponse dryRun, CancellationToken cancellationToken)
    {
        Supposition[] scenario =
        [
            .. dryRun.LeavingNodes.Select(static node => new Supposition { Standby = new() { Node = node, Standby = true } }),
            new() { File = new SupposedFile { Name = "the new file", Yaml = _change.File } },
        ];
        try
        {
            return await client.Daemon.WhatIf.SimulateAsync(scenario, cancellationToken);
        }
        catch (MembershipException error)
        {
            // The prediction is only advice, and its failure must not block a repair of the configuration.
            dryRun.Warnings.Add($"The moves of resources could not be predicted: {error.Detail.TrimEnd('.')}.");
            return new SimulateResponse();
        }
    }

    /// <summary>A change that has lost against an equal one has succeeded, so a tool may apply one file on all nodes at once.</summary>
    private async Task<ApplyConfigurationResponse> ApplyAsync(bool isDryRun, CancellationToken cancellationToken)
    {
        try
        {
            return await client.ApplyAsync(CreateRequest(_change.BaseVersion, isDryRun), cancellationToken);
        }
        catch (ChangeException error) when (error.Error is ChangeError.Conflict or ChangeError.Refused)
        {
            if (await FindEqualVersionAsync(cancellationToken) is not { } equal) throw;
            return equal;
        }
    }

    private async Task<ApplyConfigurationResponse?> FindEqualVersionAsync(CancellationToken cancellationToken)
    {
        try
        {
            var state = await client.PollAsync(
                client.GetStateAsync, each => !IsOvertaken(each) || each.Active || each.Nodes.Any(static node => node.Error.Length > 0),
                CompetitorTimeout, cancellationToken);
            if (!IsOvertaken(state)) return null;
            var latest = await client.ApplyAsync(CreateRequest(state.Desired.Version, isDryRun: true), cancellationToken);
            return latest.Unchanged ? latest : null;
        }
        catch (Exception error) when (error is ChangeException or MembershipException or OperationCanceledException)
        {
            return null;   // The caller reports the original error.
        }

        bool IsOvertaken(ManagedConfiguration state) => state.Desired?.Version > _change.BaseVersion;
    }

    private ApplyConfigurationRequest CreateRequest(ulong baseVersion, bool isDryRun) => new()
    {
        Content = new ConfigurationBundleContent
        {
            File = _change.File,
            Secrets = { _change.Secrets.ToDictionary(static each => each.Key, static each => ByteString.CopyFrom(each.Value)) },
        },
        BaseVersion = baseVersion,
        DraftId = _change.DraftId,
        Command = _change is { Command: not "", NamedResource: { } resource } ? $"{_change.Command} {resource}" : _change.Command,
        Overwrite = _change.MayOverwrite,
        Force = _change.IsForced,
        DryRun = isDryRun,
    };
}
