//! The ACLs of one resource type in a radix tree. One walk along a name finds the ACLs of all its prefixes.
//!
//! A change copies only the nodes on its path, so older snapshots of the cluster's metadata keep an unchanged tree.

use std::sync::Arc;

use crate::Acl;
use crate::entries::Entries;

/// A node of the tree. It stands for the name that results from joining the labels from the root to this node.
#[derive(Debug, Clone, Default)]
pub(crate) struct Node {
    /// This node's part of the name. It is empty only at the root.
    label: Vec<u8>,
    /// The children, each with the first byte of its label.
    children: Vec<(u8, Arc<Node>)>,
    /// The PREFIXED ACLs whose resource name equals this node's name. At the root, these are the ACLs of `*`.
    prefixed: Entries,
    literal: Entries,
}

impl Node {
    /// Calls `visit` with the prefixed ACLs of each prefix of `name`, including the whole name. Returns the literal
    /// ACLs of `name`.
    #[inline]
    pub(crate) fn walk<'a>(&'a self, name: &str, mut visit: impl FnMut(&'a Entries)) -> Option<&'a Entries> {
        let (mut node, mut rest) = (self, name.as_bytes());
        loop {
            visit(&node.prefixed);
            let Some(next) = rest.first() else {
                return Some(&node.literal);
            };
            node = &node.children.iter().find(|(first, _)| first == next)?.1;
            rest = match node.label.as_slice() {
                // Most labels are one byte long, and that byte has already matched when the child was selected.
                [_] => &rest[1..],
                label => rest.strip_prefix(label)?,
            };
        }
    }

    /// Applies `change` to the ACLs that have the same resource pattern as `acl`.
    pub(crate) fn change(&mut self, acl: &Acl, change: impl FnOnce(&mut Entries)) {
        match acl.prefix() {
            Some(prefix) => self.change_at(prefix.as_bytes(), |node| change(&mut node.prefixed)),
            None => self.change_at(acl.resource_name.as_bytes(), |node| change(&mut node.literal)),
        }
    }

    fn change_at(&mut self, rest: &[u8], change: impl FnOnce(&mut Self)) {
        let Some(next) = rest.first() else { return change(self) };
        let at = self.children.iter().position(|(first, _)| first == next);
        let at = at.unwrap_or_else(|| {
            let leaf = Self {
                label: rest.to_vec(),
                ..Self::default()
            };
            self.children.push((*next, Arc::new(leaf)));
            self.children.len() - 1
        });
        let child = Arc::make_mut(&mut self.children[at].1);
        let common = child
            .label
            .iter()
            .zip(rest)
            .take_while(|(left, right)| left == right)
            .count();
        child.split(common);
        child.change_at(&rest[common..], change);
        if child.is_empty() {
            self.children.remove(at);
        }
    }

    /// Splits this node in two. The node keeps the first `length` bytes of its label. A new child gets the rest of the
    /// label, the ACLs and the children.
    fn split(&mut self, length: usize) {
        if let Some(&first) = self.label.get(length) {
            let mut lower = std::mem::take(self);
            self.label = lower.label.drain(..length).collect();
            self.children.push((first, Arc::new(lower)));
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.children.is_empty() && self.prefixed.is_empty() && self.literal.is_empty()
    }
}
