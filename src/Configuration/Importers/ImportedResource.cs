namespace Membership.Import;

/// <summary>A resource of the original cluster, or the fencing of a node, that is missing from the generated configuration.</summary>
/// <param name="Reason">A clause that follows "because".</param>
public sealed record OmittedResource(string Name, string Reason);

/// <summary>A resource in the generated configuration.</summary>
/// <param name="Name">The resource name, unique within the cluster.</param>
/// <param name="Type">The value of the resource's <c>type</c> key.</param>
public sealed record ImportedResource(string Name, string Type)
{
    /// <summary>The resource's settings as keys and YAML-formatted values, in output order.</summary>
    internal IReadOnlyList<(string Key, string Value)> Settings { get; init; } = [];

    /// <summary>The source lines from which the resource was derived.</summary>
    internal IReadOnlyList<ImportSourceLine> SourceLines { get; init; } = [];

    /// <summary>The files that the resource's <c>secret_files</c> setting names.</summary>
    internal IReadOnlyList<ImportedSecret> Secrets { get; init; } = [];

    /// <summary>Whether the resource is written as a comment, because the original cluster did not start it.</summary>
    public bool IsDisabled { get; init; }

    /// <summary>Returns a copy of the resource with the given settings appended.</summary>
    internal ImportedResource WithSettings(params (string Key, string Value)[] settings) =>
        this with { Settings = [.. Settings, .. settings] };
}
