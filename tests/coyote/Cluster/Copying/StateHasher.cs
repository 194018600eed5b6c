using System.Collections.Concurrent;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Membership.Links;

namespace Membership.Exploration.Cluster.Copying;

/// <summary>Defines which parts of an object graph are excluded from the state hash, and which types have custom hashing.</summary>
internal sealed class HashingRules
{
    /// <summary>The types that are not hashed, such as settings, statistics and object pools.</summary>
    public required HashSet<Type> IgnoredTypes { get; init; }

    /// <summary>The scratch fields that are not hashed, in the form <c>Type.field</c>.</summary>
    public required HashSet<string> IgnoredFields { get; init; }

    /// <summary>Custom hash functions for the types that are not hashed field by field.</summary>
    public required Dictionary<Type, Action<object, StateHasher>> CustomHashers { get; init; }
}

/// <summary>
/// Hashes all state in an object graph that determines future behavior, with times relative to the current instant. Two states with the
/// same hash are treated as equivalent.
/// </summary>
/// <remarks>
/// Every field is hashed unless a rule excludes it, so new fields are included automatically. The graph is treated as a tree: an object
/// that is reachable twice is hashed twice.
/// </remarks>
internal sealed class StateHasher(HashingRules rules)
{
    private const BindingFlags Declared = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;
    private const int DepthMax = 40;
    private static readonly MethodInfo AddNumberMethod = typeof(StateHasher).GetMethod(nameof(Add))!; // The method is declared below.
    private static readonly MethodInfo AddTimeMethod = typeof(StateHasher).GetMethod(nameof(AddTime))!; // The method is declared below.
    private static readonly MethodInfo AddObjectMethod = typeof(StateHasher).GetMethod(nameof(AddObject))!; // The method is declared below.

    private readonly Dictionary<Type, Action<object, StateHasher>> _hashFunctions = [];
    private readonly Dictionary<Type, Delegate> _elementHashFunctions = [];
    private ulong _hash;
    private long _now;
    private int _depth;

    /// <summary>Resets the hasher to start a new hash.</summary>
    public void Begin(Instant now) => (_hash, _now, _depth) = (0x9E3779B97F4A7C15, now.Nanoseconds, 0);

    public ulong End() => _hash ^ (_hash >> 32);

    public void Add(long value)
    {
        var high = Math.BigMul(_hash ^ (ulong)value, 0xA0761D6478BD642F, out var low);
        _hash = (high ^ low) + 0xE7037ED1A0B428DB;
    }

    /// <summary>
    /// Hashes a time relative to the current instant. The special values for "never", "in the infinite past" and "not set" are hashed
    /// unchanged.
    /// </summary>
    public void AddTime(long nanoseconds) => Add(nanoseconds is 0 or long.MaxValue or < 0 ? nanoseconds : nanoseconds - _now);

    public void AddBytes(ReadOnlySpan<byte> bytes)
    {
        Add(bytes.Length);
        foreach (var word in MemoryMarshal.Cast<byte, long>(bytes)) Add(word);
        for (var i = bytes.Length & ~7; i < bytes.Length; i++) Add(bytes[i]);
    }

    public void AddObject(object? value)
    {
        if (value is null)
        {
            Add(-1);
            return;
        }
        var type = value.GetType();
        if (rules.IgnoredTypes.Contains(type) || type.Name.Contains("Comparer", StringComparison.Ordinal)) return;
        if (++_depth > DepthMax)
            throw new NotSupportedException($"{type} is nested more than {DepthMax} levels deep; the graph may contain a cycle");
        if (rules.CustomHashers.TryGetValue(type, out var customHasher)) customHasher(value, this);
        else if (value is string text) AddBytes(MemoryMarshal.AsBytes(text.AsSpan()));
        else if (value is Array array) AddArray(array, type.GetElementType()!); // An array type has an element type.
        else GetHashFunction(type)(value, this);
        _depth--;
    }

    private Action<object, StateHasher> GetHashFunction(Type type) =>
        _hashFunctions.TryGetValue(type, out var known) ? known : _hashFunctions[type] = Compile(type);

    private void AddArray(Array array, Type element)
    {
        Add(array.Length);
        if (!element.IsValueType)
        {
            foreach (var item in Unsafe.As<object?[]>(array)) AddObject(item);
        }
        else if (element.IsPrimitive || element.IsEnum)
        {
            AddBytes(MemoryMarshal.CreateReadOnlySpan(ref MemoryMarshal.GetArrayDataReference(array), Buffer.ByteLength(array)));
        }
        else
        {
            if (!_elementHashFunctions.TryGetValue(element, out var walk))
                _elementHashFunctions.Add(element, walk = CompileElement(element));
            ElementHashLoops.ForElementType(element)(array, walk, this);
        }
    }

    private Action<object, StateHasher> Compile(Type type)
    {
        var method = new DynamicMethod($"Hash{type.Name}", null, [typeof(object), typeof(StateHasher)], type.Module, skipVisibility: true);
        Emit(method.GetILGenerator(), type, []);
        return method.CreateDelegate<Action<object, StateHasher>>();
    }

    private Delegate CompileElement(Type type)
    {
        var method =
            new DynamicMethod($"Hash{type.Name}", null, [type.MakeByRefType(), typeof(StateHasher)], type.Module, skipVisibility: true);
        Emit(method.GetILGenerator(), type, []);
        return method.CreateDelegate(typeof(ElementHasher<>).MakeGenericType(type));
    }

    private void Emit(ILGenerator il, Type type, FieldInfo[] path)
    {
        for (var level = type; level is not null && level != typeof(object) && level != typeof(ValueType); level = level.BaseType)
        {
            foreach (var field in level.GetFields(Declared).OrderBy(field => field.MetadataToken))
            {
                if (rules.IgnoredFields.Contains($"{GetNameWithoutArity(level)}.{field.Name}")
                    || rules.IgnoredTypes.Contains(field.FieldType))
                    continue;
                FieldInfo[] fieldPath = [.. path, field];
                if (field.FieldType == typeof(Instant))
                    EmitHashCall(il, [.. fieldPath, typeof(Instant).GetFields(Declared)[0]], AddTimeMethod, isNumber: false);
                else if (field.FieldType.IsPrimitive || field.FieldType.IsEnum)
                    EmitHashCall(il, fieldPath, AddNumberMethod, isNumber: true);
                else if (field.FieldType.IsValueType) Emit(il, field.FieldType, fieldPath);
                else EmitHashCall(il, fieldPath, AddObjectMethod, isNumber: false);
            }
        }
        if (path.Length == 0) il.Emit(OpCodes.Ret);
    }

    private static void EmitHashCall(ILGenerator il, FieldInfo[] path, MethodInfo method, bool isNumber)
    {
        il.Emit(OpCodes.Ldarg_1);
        il.Emit(OpCodes.Ldarg_0);
        foreach (var field in path.AsSpan(..^1)) il.Emit(OpCodes.Ldflda, field);
        il.Emit(OpCodes.Ldfld, path[^1]);
        if (isNumber) il.Emit(OpCodes.Conv_I8);
        il.Emit(OpCodes.Call, method);
    }

    private static string GetNameWithoutArity(Type type) => type.Name.Split('`')[0];

    /// <summary>Provides loops over arrays whose element type is known only at run time.</summary>
    private static class ElementHashLoops
    {
        private static readonly ConcurrentDictionary<Type, Action<Array, Delegate, StateHasher>> Cache = [];

        public static Action<Array, Delegate, StateHasher> ForElementType(Type element) => Cache.GetOrAdd(element, static key =>
            // The method is declared below.
            typeof(ElementHashLoops).GetMethod(nameof(HashElements), BindingFlags.Static | BindingFlags.NonPublic)!.MakeGenericMethod(key)
                .CreateDelegate<Action<Array, Delegate, StateHasher>>());

        private static void HashElements<T>(Array array, Delegate walk, StateHasher hasher)
        {
            var each = (ElementHasher<T>)walk;
            foreach (ref var element in ((T[])array).AsSpan()) each(ref element, hasher);
        }
    }
}

/// <summary>Adds one array element to the hash.</summary>
internal delegate void ElementHasher<T>(ref T element, StateHasher hasher);
