//! Picks the [classes](crate::social::tables::derived::classes) that can have what a viewer selects and may see.
//!
//! This only spares work. It may keep too much, and the reader of the items decides.

use super::access::Viewer;
use super::admitted::Admitted;
use crate::social::tables::class_lists::{Classes, Part};
use crate::social::tables::derived::classes::{Class, Form, Range, link_hash, tag_hash};
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::lists::Source;
use crate::social::tables::remote;
use crate::social::tables::topic::Topic;
use gaggle_base::id::UserId;
use gaggle_protocol::model::posts::post::{Restriction, Visibility};
use gaggle_protocol::model::requests::post_selection::{Omitted, PostOrigin, PostSelection};
use gaggle_protocol::model::requests::query::Scope;
use gaggle_protocol::model::users::preferences::WebVisibility;

/// Whether a selection can admit an item of a class.
fn is_selected(selection: &PostSelection, class: Class) -> bool {
    if class.form() == Form::Boost {
        return selection.admits_boosts();
    }
    let is_from = |origin| match origin {
        PostOrigin::Local => class.range() != Range::Remote,
        PostOrigin::Remote => class.range() == Range::Remote,
        PostOrigin::Shared => matches!(class.range(), Range::Shared | Range::Members),
    };
    (class.form() != Form::Reply || !selection.omits(Omitted::Replies))
        && (class.may_have_media() || !selection.omits(Omitted::WithoutMedia))
        && selection.narrowest.is_none_or(|narrowest| class.visibility() <= narrowest)
        && selection.origin.is_none_or(is_from)
}

impl Viewer<'_> {
    /// Tells whether the viewer may see an author's items of a class without being named in them.
    pub(crate) fn sees_class_of(&self, author: UserId) -> impl Fn(Class) -> bool + use<> {
        let knows = |visibility| self.may_know(author, Some(&Restriction { visibility, ..Restriction::NOBODY }));
        let [knows_private, knows_direct] = [Visibility::Private, Visibility::Direct].map(knows);
        let admitted = self.admitted();
        let shown = match admitted {
            Admitted::Anonymous => remote::web_visibility(self.view.rows, author),
            Admitted::Member | Admitted::All | Admitted::Federated => WebVisibility::default(),
        };
        let [hides_public, hides_unlisted] = shown.hides();
        move |class| {
            (class.range() != Range::Members || admitted == Admitted::Member)
                && match class.visibility() {
                    Visibility::Public => !hides_public,
                    Visibility::Unlisted => !hides_unlisted,
                    Visibility::Private => knows_private,
                    Visibility::Direct => knows_direct,
                }
        }
    }

    /// The parts of an author's list that have the selected items; `None` until the class lists are built.
    pub(crate) fn authored_parts(&self, author: UserId, selection: &PostSelection) -> Option<Vec<Part>> {
        let rows = self.view.rows;
        Derived::open(rows)?;
        let source = Source::all(Topic::By(author));
        let sees = self.sees_class_of(author);
        let classes = |list| Classes::of(rows, list, |class| is_selected(selection, class) && sees(class));
        let tagged = |tag: &String| classes(Index::AuthoredTag(author, tag_hash(tag)));
        let mut all = Vec::from_iter(selection.all_tags.iter().map(tagged));
        if all.is_empty() {
            all.push(classes(Index::Authored(author)));
        }

        let mut parts = vec![Part { source: source.clone(), all, none: Classes::default(), test: None }];
        if self.scope == Scope::All && self.user != author {
            let is_wanted = |class| is_selected(selection, class) && !sees(class);
            parts.push(Part::of(source, Classes::of(rows, Index::Addressed(author, self.user), is_wanted)));
        }
        Some(parts)
    }

    /// The part of all posts that has the selected public ones; `None` until the class lists are built.
    pub(crate) fn public_part(&self, selection: &PostSelection) -> Option<Part> {
        let rows = self.view.rows;
        Derived::open(rows)?;
        let admitted = self.admitted();
        let is_wanted = |class: Class| {
            class.visibility() == Visibility::Public
                && class.form() != Form::Boost
                && is_selected(selection, class)
                && (class.range() != Range::Members || admitted == Admitted::Member)
                && (!class.is_veiled() || admitted != Admitted::Anonymous)
        };
        let tagged = |tag: &String| match selection.author {
            Some(author) => Index::AuthoredTag(author, tag_hash(tag)),
            None => Index::Tagged(tag_hash(tag)),
        };
        let mut lists = Vec::from_iter(selection.all_tags.iter().map(tagged));
        lists.extend(selection.link.as_deref().map(link_hash).map(Index::Linked));
        if lists.is_empty() {
            lists.push(selection.author.map_or(Index::Public, Index::Authored));
        }

        let classes = |list| Classes::of(rows, list, is_wanted);
        let none = Classes(selection.no_tags.iter().flat_map(|tag| classes(tagged(tag)).0).collect());
        Some(Part { source: Source::POSTS, all: lists.into_iter().map(classes).collect(), none, test: None })
    }
}
