namespace Membership.Supervision;

/// <summary>What the parts of one <see cref="Supervisor"/> share.</summary>
internal sealed class SupervisionContext(ISupervisorEffects effects)
{
    public ISupervisorEffects Effects => effects;

    /// <summary>The moment of the input that is being handled.</summary>
    public Moment Now { get; set; }
}
