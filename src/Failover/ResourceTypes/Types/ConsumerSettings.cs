namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>consumer</c> resource, which has none.</summary>
public sealed record ConsumerSettings;
