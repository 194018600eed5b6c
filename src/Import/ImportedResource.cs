using Membership.Cli.Configuration;

namespace Membership.Cli.Import;

/// <summary>A resource of the original cluster that is missing from the generated configuration.</summary>
/// <param name="Reason">A clause that follows "because".</param>
internal sealed record OmittedResource(string Name, string Reason);

/// <summary>A resource in the generated configuration.</summary>
/// <param name="Name">The resource name, unique within the cluster.</param>
/// <param name="Type">The value of the resource's <c>type</c> key.</param>
internal sealed record ImportedResource(string Name, string Type)
{
    /// <summary>The resource's settings as keys and YAML-formatted values, in output order.</summary>
    public IReadOnlyList<(string Key, string Value)> Settings { get; init; } = [];

    /// <summary>The source lines from which the resource was derived.</summary>
    public IReadOnlyList<ImportSourceLine> SourceLines { get; init; } = [];

    /// <summary>The files that the resource's <c>secret_files</c> setting names.</summary>
    public IReadOnlyList<ImportedSecret> Secrets { get; init; } = [];

    /// <summary>Whether the resource is written as a comment, because the original cluster did not start it.</summary>
    public bool IsDisabled { get; init; }

    /// <summary>Returns a copy of the resource with the given settings appended.</summary>
    public ImportedResource WithSettings(params (string Key, string Value)[] settings) =>
        this with { Settings = [.. Settings, .. settings] };
}
