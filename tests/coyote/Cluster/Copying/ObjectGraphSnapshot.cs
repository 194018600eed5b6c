using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Membership.Exploration.Cluster.Copying;

/// <summary>Defines which objects the copies of an object graph share instead of duplicating.</summary>
internal sealed record ObjectSharingRules
{
    /// <summary>
    /// Returns whether instances of a type can be shared, because they are immutable or change only in ways that no copy can observe.
    /// </summary>
    public required Func<Type, bool> IsShared { get; init; }

    /// <summary>
    /// The size from which a byte array counts as a scratch buffer and is shared. While handling one input, the code always writes such a
    /// buffer before it reads it.
    /// </summary>
    public int ScratchBytesMin { get; init; } = int.MaxValue;
}

/// <summary>A snapshot of an object graph, from which independent deep copies can be made in microseconds.</summary>
/// <remarks>
/// This works because protocol cores are plain state, without handles, threads or clocks. The graph is traversed once to record its objects
/// and the target of every reference, so a copy costs one shallow copy per object and no lookups. Pooled objects (the items of a
/// <see cref="Stack{T}"/>) and scratch buffers are shared between copies, so use only one copy at a time, on one thread.
/// </remarks>
internal sealed class ObjectGraphSnapshot<T>
    where T : class
{
    private static readonly Func<object, object> ShallowCopy =
        // Every object has this method.
        typeof(object).GetMethod("MemberwiseClone", BindingFlags.Instance | BindingFlags.NonPublic)!.CreateDelegate<Func<object, object>>();

    private readonly ObjectSharingRules _rules;
    private readonly object[] _originals;
    private readonly (ReferenceLayout? Layout, bool IsArrayOfReferences, int Start)[] _fixups;
    private readonly int[] _slots;
    private readonly object[] _copies;

    /// <exception cref="NotSupportedException">The graph contains an object that cannot be copied. The message identifies it.</exception>
    public ObjectGraphSnapshot(T root, ObjectSharingRules rules)
    {
        _rules = rules;
        var traversal = new GraphTraversal(rules);
        traversal.Add(root, "root");
        traversal.Finish();
        _originals = [.. traversal.Objects];
        _fixups = [.. traversal.Fixups];
        _slots = [.. traversal.Slots];
        _copies = new object[_originals.Length];
    }

    /// <summary>The number of objects in one copy.</summary>
    public int ObjectCount => _originals.Length;

    /// <summary>The total size of the arrays that each copy duplicates, in bytes.</summary>
    public long ArrayBytes => _originals.OfType<Array>().Sum(array => (long)array.Length * ElementBytes(array));

    /// <summary>The objects that each copy duplicates. Useful for finding out how to make a copy cheaper.</summary>
    public IEnumerable<object> Originals => _originals;

    public T Copy()
    {
        var originals = _originals;
        var copies = _copies;
        for (var i = 0; i < originals.Length; i++) copies[i] = ShallowCopy(originals[i]);
        for (var i = 0; i < _fixups.Length; i++)
        {
            var (layout, isArrayOfReferences, start) = _fixups[i];
            if (isArrayOfReferences) FixReferences(Unsafe.As<object?[]>(copies[i]), start);
            else if (layout is null) continue;
            else if (copies[i] is Array array) layout.RedirectElementReferences(array, copies, _slots, start);
            else layout.RedirectReferences(copies[i], copies, _slots, start);
        }
        return (T)copies[0];
    }

    private void FixReferences(object?[] array, int start)
    {
        for (var i = 0; i < array.Length; i++)
        {
            var number = _slots[start + i];
            if (number != 0) array[i] = _copies[number - 1];
        }
    }

    private static int ElementBytes(Array array) =>
        // An array type has an element type.
        (int)typeof(Unsafe).GetMethod(nameof(Unsafe.SizeOf))!.MakeGenericMethod(array.GetType().GetElementType()!).Invoke(null, null)!;

    /// <summary>The single traversal of the graph, which records its objects and references.</summary>
    private sealed class GraphTraversal(ObjectSharingRules rules)
    {
        private readonly Dictionary<object, int> _numbers = new(ReferenceEqualityComparer.Instance);
        private readonly HashSet<object> _pooled = new(ReferenceEqualityComparer.Instance);
        private readonly Queue<object> _unvisited = new();

        public List<object> Objects { get; } = [];

        public List<(ReferenceLayout? Layout, bool IsArrayOfReferences, int Start)> Fixups { get; } = [];

        public List<int> Slots { get; } = [];

        /// <summary>
        /// Registers an object and returns the one-based number of its copy, or 0 if it is null or shared between copies.
        /// </summary>
        public int Add(object? value, string fieldPath)
        {
            if (value is null || IsShared(value, fieldPath)) return 0;
            if (_numbers.TryGetValue(value, out var known)) return known;
            Objects.Add(value);
            _numbers.Add(value, Objects.Count);
            _unvisited.Enqueue(value);
            return Objects.Count;
        }

        public void Finish()
        {
            while (_unvisited.TryDequeue(out var next)) Fixups.Add(Visit(next));
            foreach (var pooledObject in _pooled)
            {
                if (_numbers.ContainsKey(pooledObject))
                    throw new NotSupportedException($"a {pooledObject.GetType()} is in an object pool and in use at the same time");
            }
        }

        private (ReferenceLayout? Layout, bool IsArrayOfReferences, int Start) Visit(object value)
        {
            var start = Slots.Count;
            var type = value.GetType();
            if (value is Array array) return VisitArray(array, type, start);
            RejectIdentityKeys(value, type);
            if (IsStack(type))
            {
                foreach (var pooledObject in (IEnumerable)value) if (!pooledObject.GetType().IsValueType) _pooled.Add(pooledObject);
            }
            var layout = ReferenceLayout.ForType(type);
            var reference = 0;
            foreach (var target in layout.References(value))
            {
                var fieldPath = layout.FormatFieldPath(reference++);
                Slots.Add(
                    IsStack(type) && target is Array { Length: > 0 } backingArray ? AddPoolArray(backingArray) : Add(target, fieldPath));
            }
            return (layout.ReferenceCount == 0 ? null : layout, false, start);
        }

        /// <summary>Registers the backing array of a stack. The array is copied, but the pooled objects in it are shared.</summary>
        private int AddPoolArray(Array backingArray)
        {
            Objects.Add(backingArray);
            _numbers.Add(backingArray, Objects.Count);
            _unvisited.Enqueue(backingArray);
            return Objects.Count;
        }

        private (ReferenceLayout? Layout, bool IsArrayOfReferences, int Start) VisitArray(Array array, Type type, int start)
        {
            var element = type.GetElementType()!; // An array type has an element type.
            if (!element.IsValueType)
            {
                if (array.Rank != 1)
                {
                    foreach (var item in array)
                        if (Add(item, type.ToString()) != 0)
                            throw new NotSupportedException(
                                $"cannot copy the multidimensional array {type}, because its element {item} is not shared");
                    return (null, false, start);
                }
                foreach (var item in array) Slots.Add(item is not null && _pooled.Contains(item) ? 0 : Add(item, type.ToString()));
                return (null, true, start);
            }
            var layout = ReferenceLayout.ForType(element);
            if (layout.ReferenceCount == 0) return (null, false, start);
            foreach (var item in array)
            {
                var reference = 0;
                foreach (var target in layout.References(item!)) Slots.Add(Add(target, layout.FormatFieldPath(reference++)));
            }
            return (layout, false, start);
        }

        private bool IsShared(object value, string fieldPath)
        {
            if (value is string or Type or Pointer or Array { Length: 0 }) return true;
            if (value is Array { Rank: 1 } array && array is byte[] bytes && bytes.Length >= rules.ScratchBytesMin) return true;
            if (value is Delegate call)
                return call.Target is null || IsShared(call.Target, fieldPath) || IsStateless(call.Target)
                    ? true
                    : throw new NotSupportedException(
                        $"cannot copy {fieldPath}: it is a delegate bound to {call.Target.GetType()}.{call.Method.Name}");
            var type = value.GetType();
            return rules.IsShared(type) || type.Name.Contains("Comparer", StringComparison.Ordinal);
        }

        private static bool IsStateless(object target) => ReferenceLayout.ForType(target.GetType()).ReferenceCount == 0;

        private static bool IsStack(Type type) => type.IsGenericType && type.GetGenericTypeDefinition() == typeof(Stack<>);

        /// <summary>
        /// Rejects a non-empty hash table whose keys are hashed by identity, because its copy would still hold the hash codes of the
        /// original keys.
        /// </summary>
        private static void RejectIdentityKeys(object value, Type type)
        {
            if (!type.IsGenericType) return;
            var definition = type.GetGenericTypeDefinition();
            if (definition != typeof(Dictionary<,>) && definition != typeof(HashSet<>)) return;
            var key = type.GetGenericArguments()[0];
            if (key.IsValueType || key == typeof(string)) return;
            if (key.GetMethod(nameof(GetHashCode), Type.EmptyTypes)!.DeclaringType == typeof(object)
                && ((IEnumerable)value).Cast<object>().Any())
                throw new NotSupportedException($"cannot copy {type}: its keys are hashed by object identity");
        }
    }
}
