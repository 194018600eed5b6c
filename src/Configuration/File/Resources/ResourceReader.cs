using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Declares the keys of one resource type, and turns them into its settings. An instance reads one file.</summary>
/// <param name="keys">The type's own keys, under the name of the type.</param>
internal abstract class ResourceReader(KeySection keys)
{
    public KeySection Keys => keys;

    /// <summary>Returns the settings as <see cref="SettingsJson"/> writes them. After an error, they only need the right form.</summary>
    public abstract string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes);

    /// <summary>Returns the value for <see cref="ResourceSpec.Parameters"/>.</summary>
    public virtual string? ReadParameters(YamlMapBinder map) => null;

    /// <summary>Returns true if one of this resource's copies is promoted to primary.</summary>
    public virtual bool HasRoles(YamlMapBinder map) => ResourceDescriptor.Named(keys.Name).CanHaveRoles;

    /// <summary>Returns the remedy for a key of another type, if there is a better one than to delete it.</summary>
    public virtual string? AdviseOn(string foreignKey) => null;

    /// <summary>Checks this type's resources against the others, and adds the settings that depend on those.</summary>
    public virtual void Complete(ResourceList resources)
    {
    }

    protected static string NameOf<TSettings>()
        where TSettings : class => ResourceDescriptor.For<TSettings>().Name;
}

/// <summary>All resources of a file, before clones are expanded into their copies.</summary>
/// <param name="Items">Each resource with its map, through which errors are reported. An item may be replaced.</param>
internal sealed record ResourceList(List<(ResourceSpec Spec, YamlMapBinder Map)> Items, string Cluster, TimingConfiguration Timing);
