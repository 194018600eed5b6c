namespace Membership.Configuration;

/// <summary>How a changed value takes effect.</summary>
public enum KeyScope
{
    /// <summary>A reload applies the value while the daemons run.</summary>
    Reload,

    /// <summary>The value is local to a node, whose daemon reads it when it starts. A rolling restart applies it.</summary>
    Restart,

    /// <summary>Nodes that differ in the value cannot communicate, so all daemons must restart at the same time.</summary>
    FullRestart,
}

/// <summary>The source of a key's value in a running daemon.</summary>
public enum KeySource
{
    /// <summary>From the configuration on which the members have agreed.</summary>
    Agreed,

    /// <summary>From this node's file, as it was last loaded.</summary>
    Local,

    /// <summary>The daemon keeps the value with which it has started. This applies to every key that needs a restart.</summary>
    Startup,
}

/// <summary>Returns a configuration with the value of one key taken from another.</summary>
internal delegate ClusterConfiguration KeyCopy(ClusterConfiguration from, ClusterConfiguration into);

/// <summary>One key of the configuration file. The parser, the JSON Schema, the manual and <c>--effective</c> all read this.</summary>
/// <remarks>The texts are Markdown. Their links are relative to <c>docs/reference</c>.</remarks>
internal sealed record ConfigurationKey(string Name, ValueShape Shape)
{
    public required string Meaning { get; init; }

    public bool IsRequired { get; init; }

    /// <summary>A string, boolean, integer or duration. Null if there is no default, or if it depends on other keys.</summary>
    public object? Default { get; init; }

    /// <summary>Describes the default for the manual, where <see cref="Default"/> alone does not.</summary>
    public string? DefaultText { get; init; }

    /// <summary>Describes the valid values for the manual, where <see cref="Shape"/> alone does not.</summary>
    public string? RangeText { get; init; }

    /// <summary>Null to inherit the scope of the enclosing key.</summary>
    public KeyScope? Scope { get; init; }

    /// <summary>A reload applies the value without the agreement of other nodes. The keys inside inherit this.</summary>
    public bool IsLocal { get; init; }

    /// <summary>
    /// Copies the value into the active configuration, which otherwise has the agreed value or, if there is none, that of the start. A
    /// local key needs this, and so does a key that is both in <see cref="ConfigurationDigest"/> and fixed at startup.
    /// </summary>
    public KeyCopy? Copy { get; init; }

    /// <summary>Only a change on each node is safe, as with every key of <see cref="KeyScope.FullRestart"/>.</summary>
    public bool IsManual { get; init; }

    /// <summary>Describes for the manual how a change is applied, where the scope alone does not.</summary>
    public string? ScopeText { get; init; }

    /// <summary>Operators put passwords into this value. Only they see it, after <see cref="SecretRedactor"/> has examined it.</summary>
    public bool MayHoldSecrets { get; init; }

    /// <summary>This value, or one that is nested in it, may hold secrets.</summary>
    public bool IsConfidential => MayHoldSecrets || Shape.FindSection()?.Keys.Any(static key => key.IsConfidential) == true;

    /// <summary>
    /// Returns the value for <c>--effective</c>: a string, boolean, integer, duration, enum member or list of commands. With null, the
    /// key has no line of its own, and the keys of its map are listed instead.
    /// </summary>
    public Func<ClusterConfiguration, object?>? Effective { get; init; }

    /// <summary>The value follows from other keys and cannot be set.</summary>
    public bool IsDerived { get; private init; }

    /// <summary>Creates a line of <c>--effective</c> that is not a key of the file.</summary>
    public static ConfigurationKey Derived(string name, Func<ClusterConfiguration, object> effective) =>
        new(name, ValueShapes.Scalar) { Meaning = "", Effective = effective, IsDerived = true };
}
