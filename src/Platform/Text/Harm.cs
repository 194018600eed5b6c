using System.Diagnostics;

namespace Membership.Text;

/// <summary>The worst that can happen if a warning or a problem is ignored.</summary>
public enum HarmClass
{
    None,
    Outage,
    TwoOwners,
    LostData,
    Leak,
}

/// <summary>How a harm can come about.</summary>
public enum HarmOrigin
{
    /// <summary>It can arise with default settings. No grave harm may have this origin.</summary>
    Defaults,

    /// <summary>It needs a setting or a command that the operator has chosen.</summary>
    Chosen,

    /// <summary>Its settings fail <c>config check</c>, and no change can add them. A file that has them already still starts.</summary>
    Refused,

    /// <summary>It needs an event that no cluster can prevent.</summary>
    Unavoidable,
}

/// <summary>The harm that a warning or a problem stands for.</summary>
/// <param name="Condition">The setting or the event without which the harm cannot arise, in Markdown.</param>
public sealed record Harm(HarmClass Class, HarmOrigin Origin = HarmOrigin.Defaults, string Condition = "")
{
    public static readonly Harm None = new(HarmClass.None);
    public static readonly Harm Outage = new(HarmClass.Outage);
    public static readonly Harm TwoOwners = new(HarmClass.TwoOwners);
    public static readonly Harm LostData = new(HarmClass.LostData);
    public static readonly Harm Leak = new(HarmClass.Leak);

    /// <summary>True for two owners, lost data and a leak, which the cluster must prevent where it can.</summary>
    public bool IsGrave => Class is not (HarmClass.None or HarmClass.Outage);

    /// <summary>The class, as the manual and <c>mbr explain</c> name it.</summary>
    public string Name => Class switch
    {
        HarmClass.None => "none",
        HarmClass.Outage => "outage",
        HarmClass.TwoOwners => "two owners",
        HarmClass.LostData => "lost data",
        HarmClass.Leak => "leak",
        _ => throw new UnreachableException($"unknown class of harm: {Class}"),
    };

    public Harm ChosenBy(string setting) => this with { Origin = HarmOrigin.Chosen, Condition = setting };

    public Harm RefusedWith(string setting) => this with { Origin = HarmOrigin.Refused, Condition = setting };

    public Harm UnavoidableIf(string occurrence) => this with { Origin = HarmOrigin.Unavoidable, Condition = occurrence };
}
