using System.Net;
using System.Text.Json;
using System.Text.Json.Nodes;
using Membership.Changes;
using Membership.Changes.Editing;
using Membership.Client;
using Membership.Configuration;
using static Membership.Web.WebPageJsonSerializer;

namespace Membership.Cli.Web;

/// <summary>A draft of the configuration file, which the browser keeps.</summary>
/// <param name="Base">The version from which the draft began.</param>
/// <param name="Edit">For <c>/config/edit</c>: the change to make in the text.</param>
internal sealed record PageDraft(string Text, ulong Base, PageEdit? Edit = null);

/// <summary>A change of one resource, with the arguments of <c>mbr resource add</c>, <c>set</c> or <c>remove</c>.</summary>
internal sealed record PageEdit(string Verb, string Name, string Type, string[] Settings, string[] Unset);

/// <summary>Opens, edits, tries and applies a draft, with the editors and the workflow of the commands.</summary>
internal sealed class PageConfigurationApi(ConfigurationClient client, EditBase installed)
{
    /// <summary>How long an apply waits for the version to become active. The live view then shows the resources.</summary>
    private static readonly TimeSpan ActivationWait = TimeSpan.FromSeconds(20);

    public static async Task<string> HandleAsync(
        CommandContext context, MembershipClient daemon, WebPageRequest request, CancellationToken cancellationToken)
    {
        var client = new ConfigurationClient(daemon, context.Timeout, context.Host.Time);
        // The daemon authorizes this call before the file or the body is read.
        var api = new PageConfigurationApi(client, await client.ReadBaseAsync([], cancellationToken));
        if (request.Path == "/config/open") return api.Open().ToJsonString();
        var draft = JsonSerializer.Deserialize(await request.ReadBodyAsync(cancellationToken), PageRequestJsonContext.Default.PageDraft)
            ?? throw new JsonException();
        var result = request.Path switch
        {
            "/config/edit" => api.Edit(draft),
            "/config/try" => await api.TryAsync(draft, cancellationToken),
            _ => await api.ApplyAsync(draft, cancellationToken),
        };
        return result.ToJsonString();
    }

    private static JsonObject Describe(string text) => new()
    {
        ["text"] = text,
        ["resources"] = ToJsonArray(WrittenResource.ListAll(text), static resource => new JsonObject
        {
            ["name"] = resource.Name,
            ["type"] = resource.Type,
            ["settings"] = ToJsonArray(resource.Settings, static setting => new JsonArray(setting.Key, setting.Value)),
        }),
    };

    private string? DescribeLogin(string validText) => new YamlEditor(installed.File, validText).Find(["api", "login"])?.CanonicalForm;

    private JsonObject Open()
    {
        var opened = Describe(installed.Text);
        (opened["file"], opened["base"]) = (installed.File, installed.Version);
        opened["forms"] = ToJsonArray(ResourceForm.ListAll(), static form => new JsonObject
        {
            ["type"] = form.Type,
            ["summary"] = form.Summary,
            ["fields"] = ToJsonArray(form.Fields, static field => new JsonObject
            {
                ["key"] = field.Key,
                ["meaning"] = field.Meaning,
                ["default"] = field.Default,
                ["range"] = field.Range,
                ["required"] = field.IsRequired,
                ["list"] = field.IsList,
                ["choices"] = ToJsonArray(field.Choices, static choice => choice),
            }),
        });
        return opened;
    }

    private JsonObject Edit(PageDraft draft)
    {
        if (draft.Edit is not { } edit) return Describe(draft.Text);
        if (edit.Settings.Concat(edit.Unset).Any(string.IsNullOrEmpty)) throw new JsonException();
        var editor = new YamlEditor(installed.File, draft.Text);
        var edited = edit.Verb switch
        {
            "add" => editor.WithResource(ResourceDefinition.Parse(edit.Name, edit.Type, edit.Settings)),
            "set" => editor.WithSettings(edit.Name, edit.Settings.Select(ResourceDefinition.ParseSetting), edit.Unset),
            "remove" => editor.WithoutResource(edit.Name),
            _ => throw new JsonException(),
        };
        return Describe(edited.Text);
    }

    private async Task<JsonObject> TryAsync(PageDraft draft, CancellationToken cancellationToken)
    {
        ChangePreview preview;
        try
        {
            preview = await CreateWorkflow(draft).PreviewAsync(cancellationToken);
        }
        catch (ChangeException error) when (error.Error is ChangeError.Invalid or ChangeError.Refused)
        {
            // The page shows the line number, but not the name of the file.
            var errors = error.Message.Split('\n').Select(line => line.Replace($"{installed.File}:", "", StringComparison.Ordinal).Trim());
            return new JsonObject { ["errors"] = ToJsonArray(errors, static text => text) };
        }

        if (DescribeLogin(installed.Text) != DescribeLogin(draft.Text))
            preview.DryRun.Warnings.Add(
                "This changes api.login, and can end your use of this page. If it stops responding, run `mbr page login` again.");
        var after = preview.Simulation.Resources;
        return new JsonObject
        {
            ["errors"] = new JsonArray(),
            ["unchanged"] = preview.DryRun.Unchanged,
            ["version"] = preview.DryRun.Version,
            ["lines"] = ToJsonArray(preview.Lines, static line => new JsonObject
            {
                ["number"] = line.Number,
                ["added"] = line.IsAdded,
                ["text"] = line.Text,
            }),
            ["consequences"] = ToJsonArray(preview.DescribeConsequences(), static text => text),
            ["nodes"] = ToJsonArray(after?.Nodes ?? [], node => new JsonObject
            {
                ["id"] = node.Node,
                ["name"] = node.Name,
                ["present"] = node.Present,
                ["runs"] = ToJsonArray(after!.Resources.Where(each => each.Owner == node.Node), static each => each.Name),   // it has nodes
            }),
            ["moves"] = ToJsonArray(
                preview.Moves, static move => new JsonObject { ["name"] = move.Name, ["from"] = move.From, ["to"] = move.To }),
        };
    }

    private async Task<JsonObject> ApplyAsync(PageDraft draft, CancellationToken cancellationToken)
    {
        var workflow = CreateWorkflow(draft);
        try
        {
            var response = await workflow.CommitAsync(await workflow.PreviewAsync(cancellationToken), ActivationWait, cancellationToken);
            return response.Unchanged
                ? new JsonObject { ["result"] = "Nothing has changed." }
                : await WaitUntilActiveAsync(response.Version, cancellationToken);
        }
        catch (ChangeException error) when (error.Error == ChangeError.Conflict)
        {
            throw CreateConflict(draft);
        }
    }

    /// <summary>No error undoes the commit. The change may even have withdrawn this session's right to read the configuration.</summary>
    private async Task<JsonObject> WaitUntilActiveAsync(ulong version, CancellationToken cancellationToken)
    {
        try
        {
            await client.WaitUntilActiveAsync(version, ActivationWait, static _ => { }, cancellationToken);
            return new JsonObject { ["result"] = $"Version {version} is active." };
        }
        catch (Exception error) when (error is ChangeException or MembershipException)
        {
            return new JsonObject
            {
                ["result"] = $"Version {version} is committed, but the wait for its installation has ended: {error.Message}",
                ["pending"] = true,
            };
        }
    }

    private static RefusedRequestException CreateConflict(PageDraft draft) => new(
        HttpStatusCode.PreconditionFailed,
        $"Someone else has changed the configuration since version {draft.Base}, on which this draft is based. Nothing was applied.");

    private ChangeWorkflow CreateWorkflow(PageDraft draft) =>
        draft.Base != installed.Version ? throw CreateConflict(draft) : new(client, new ConfigurationChange(draft.Text, installed));
}
