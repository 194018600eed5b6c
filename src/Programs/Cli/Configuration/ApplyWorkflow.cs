using Membership.Changes;
using Membership.Cli.Resources;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Takes one change through the steps of <see cref="ChangeWorkflow"/> at a terminal: show, ask, commit and wait.</summary>
internal sealed class ApplyWorkflow(ManagedConfigurationClient client, ApplyOptions options, ConfigurationChange proposed)
{
    private readonly CommandContext _context = client.Context;
    private readonly ConfigurationChange _change = proposed with
    {
        MayOverwrite = options.MayOverwrite,
        IsForced = options.IsForced,
        MustNotWeaken = options.MustNotWeaken,
        Command = options.CommandName,
    };

    private List<NodeProgress> _nodes = [];
    private ResourceOutcome _resources = new(new(), [], [], []);
    private bool _isActive;

    /// <summary>Replaces the usual question.</summary>
    public string? Question { get; init; }

    /// <summary>The steps that remain for the operator.</summary>
    public IReadOnlyList<string> NextSteps { get; set; } = [];

    /// <summary>Runs once the change is active, and returns the steps that remain then.</summary>
    public Func<Task<IReadOnlyList<string>>>? FinishAsync { get; init; }

    /// <summary>True once the cluster has committed the change, even if the wait fails afterwards.</summary>
    public bool IsCommitted { get; private set; }

    /// <summary>Runs the steps and prints their results.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var workflow = new ChangeWorkflow(client, _change);
        var preview = await workflow.PreviewAsync(cancellationToken);
        var response = preview.DryRun;
        if (!response.Unchanged) Print(preview.Describe());
        if (!response.Unchanged && !options.IsDryRun)
        {
            var question = Question ?? $"Apply this as version {response.Version} on all nodes?";
            if (!options.IsConfirmed) await Prompt.RequireConfirmationAsync(_context, question, cancellationToken);
            Print(response.LeavingNodes.Where(node => preview.Before.Resources.Any(each => each.Owner == node))
                .Select(node => $"moving the resources off {preview.GetNodeName(node)}"));
            var stopTimeout = options.Wait > TimeSpan.Zero ? options.Wait : ApplyOptions.DefaultWait;
            response = await workflow.CommitAsync(preview, stopTimeout, cancellationToken);
            IsCommitted = !response.Unchanged;
        }

        Print(IsCommitted ? $"committed version {response.Version}"
            : response.Unchanged ? $"nothing to apply: the configuration equals version {response.Version}"
            : "dry run: nothing was changed");
        try
        {
            if (IsCommitted && options.Wait > TimeSpan.Zero)
            {
                await WaitUntilActiveAsync(response.Version, cancellationToken);
                if (FinishAsync is not null) NextSteps = await FinishAsync();
                await WaitForResourcesAsync(preview, cancellationToken);
                ChangeErrors.ThrowIfMissed(await workflow.FindMissedRevocationAsync(preview, cancellationToken));
            }

            if (IsCommitted) Print(NextSteps.Select(static step => $"next: {step}"));
        }
        finally
        {
            if (_context.Json) await _context.Host.Out.WriteLineAsync(JsonText.Format(ToJson(response, preview)));
        }
    }

    private async Task WaitUntilActiveAsync(ulong version, CancellationToken cancellationToken)
    {
        HashSet<NodeProgress> printed = [];
        var final = await client.WaitUntilActiveAsync(version, options.Wait, Observe, cancellationToken);
        _isActive = true;
        Print($"version {final.Desired.Version} is active");

        void Observe(ManagedConfiguration state)
        {
            _nodes = [.. state.Nodes.Select(node => NodeProgress.From(node, version))];
            // An absent node is listed last, because the change may remove it.
            var reported = _nodes.Where((node, index) => !node.IsPending && (state.Active || state.Nodes[index].Present));
            Print(reported.Where(printed.Add).Select(static node => $"  {node}"));
        }
    }

    /// <summary>A slow start is an error only for the resource that the command names. A slow stop of a removed one always is.</summary>
    private async Task WaitForResourcesAsync(ChangePreview preview, CancellationToken cancellationToken)
    {
        HashSet<string> announced = [];
        _resources = await ResourceOutcome.WaitAsync(client, _change, preview, options.Wait, Observe, cancellationToken);
        var text = new ResourceFormatter(_resources.Table);
        Print(_resources.Reached.Select(text.Describe));
        if (_resources.Failed is [var failed, ..])
            throw new CliException(
                ErrorCatalogue.ResourceTargetNotReached, ("resource", failed.Name),
                ("detail", string.Join("; ", _resources.Failed.Select(text.Describe))));
        if (_resources.Pending.FirstOrDefault(each => each.Removed || _change.Names(each)) is { } late)
            throw new CliException(
                ErrorCatalogue.ResourceWaitTimedOut, ("resource", late.Name), ("limit", DurationAndSizeText.FormatDuration(options.Wait)),
                ("detail", text.Describe(late)));
        Print(_resources.Pending.Select(each => $"still pending: {text.Describe(each)}"));
        if (_change.RemovesNamedResource) Print($"{_change.NamedResource} is removed");

        void Observe(ResourceOutcome outcome)
        {
            if (_context.Host.Terminal.SupportsRedraw)
                Print(outcome.Pending.Select(new ResourceFormatter(outcome.Table).Describe).Where(announced.Add));
        }
    }

    private void Print(params IEnumerable<string> lines)
    {
        if (_context.Json) return;
        foreach (var line in lines) _context.Host.Out.WriteLine(Escape.ForTerminal(line));
    }

    private ApplyJson ToJson(ApplyConfigurationResponse response, ChangePreview preview) => new(
        response.Version, _change.BaseVersion, response.Unchanged, IsCommitted, _isActive, ChangePreviewJson.From(preview),
        _nodes.Select(NodeProgressJson.From),
        _resources.Reached.Concat(_resources.Failed).Concat(_resources.Pending)
            .Select(each => ResourceSummaryJson.From(each, new ResourceFormatter(_resources.Table))),
        NextSteps);
}
