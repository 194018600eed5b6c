namespace Membership.Client;

/// <summary>The kind of a <see cref="DictionaryChange{TValue}"/>.</summary>
public enum DictionaryChangeKind
{
    /// <summary>Anything may have changed, so read the dictionary again. The changes that follow may already be in it.</summary>
    Reset,

    /// <summary>A key was added, or its value was replaced.</summary>
    Set,

    /// <summary>A key was removed.</summary>
    Removed,
}

/// <summary>A change of a <see cref="ReplicatedDictionary{TValue}"/>.</summary>
/// <param name="Kind">What has happened.</param>
/// <param name="Key">The key, which is empty for a reset.</param>
/// <param name="Value">The new value if the key was set.</param>
public readonly record struct DictionaryChange<TValue>(DictionaryChangeKind Kind, string Key, TValue? Value);
